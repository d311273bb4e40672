# For the chart loki-distributed, after the release's own values. Name the registry that you pushed the image to.
# For one role alone, put `image` below its key instead: querier, queryFrontend, distributor, ingester, indexGateway, compactor, ruler.
loki:
  image:
    registry: registry.example
    repository: lokits
    tag: 0.7.0

# lokits does not need it. Retention is the compactor's.
tableManager: {enabled: false}
