# For the chart loki with Loki 3, after the release's own values. Name the registry that you pushed the image to.
loki:
  image:
    registry: registry.example
    repository: lokits
    tag: 0.7.0
    # A digest of Loki's image would win over the tag.
    digest: null
  ui:
    enabled: false

# lokits needs none of these.
bloomBuilder: {replicas: 0}
bloomGateway: {replicas: 0}
bloomPlanner: {replicas: 0}
tableManager: {enabled: false}

# Loki refuses keys that it does not know, and takes no notice of variables: so both can run on one configuration.
# Helm replaces lists: where a role has an extraEnv already, add these to it instead.
singleBinary: &lokits
  extraEnv:
    # Loki 3's defaults, such as service_name and detected_level.
    # Coming from 3.0 to 3.5, write that release, such as "3.5", or Loki counts lines twice during the rollout.
    - {name: LOKITS_COMPATIBILITY, value: "3"}
    # As open as Loki has them: a preStop hook asks /ingester/shutdown from the node.
    - {name: LOKITS_SERVER_ADMIN_ROUTES, value: open}
write: *lokits
read: *lokits
backend: *lokits
distributor: *lokits
ingester: *lokits
querier: *lokits
queryFrontend: *lokits
queryScheduler: *lokits
indexGateway: *lokits
compactor: *lokits
ruler: *lokits
patternIngester: *lokits
overridesExporter: *lokits
