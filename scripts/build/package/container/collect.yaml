# What compose.yaml adds to the lokits service to collect the logs of this host's containers.
services:
  collect:
    environment: {LOKITS_COLLECT: docker}
    volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"]
    labels: {lokits.collect: "false"}
    # The socket's group has another number on every host, so this runs as the socket's owner. The
    # capability lets root write to the data volume, which belongs to the image's user.
    user: "0:0"
    cap_add: [DAC_OVERRIDE]
