# lokits on http://127.0.0.1:3100, and Grafana on http://127.0.0.1:3000 with it as its data source.
name: lokits

services:
  lokits:
    build: .
    # To collect the logs of this host's containers, uncomment the next line.
    #extends: {file: collect.yaml, service: collect}
    ports: ["127.0.0.1:3100:3100"]
    # Refuses other host names, through which a web page could read the logs (DNS rebinding).
    environment: {LOKITS_SERVER_ALLOWED_HOSTS: lokits}
    volumes: ["logs:/lokits-data"]
    read_only: true
    cap_drop: [ALL]
    # A stop flushes all lines to the store.
    stop_grace_period: 5m
    restart: unless-stopped

  grafana:
    image: grafana/grafana:12.1.0
    ports: ["127.0.0.1:3000:3000"]
    # Collected logs need the token in /lokits-data/collect/token. Set it in the file .env.
    environment: {LOKITS_TOKEN: "${LOKITS_TOKEN:-}"}
    volumes:
      - grafana:/var/lib/grafana
      - ./datasource.yaml:/etc/grafana/provisioning/datasources/lokits.yaml:ro
    depends_on:
      lokits: {condition: service_healthy}
    restart: unless-stopped

volumes:
  logs:
  grafana:
