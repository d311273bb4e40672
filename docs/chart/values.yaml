# The guide to this chart is docs/deploy/kubernetes.md.

# `single` runs one process. `cluster` runs `cluster.replicas` processes and keeps three copies of
# each unflushed line. An upgrade from `single` to `cluster` keeps all data.
mode: single
cluster:
  replicas: 3

image:
  # The repository to which you pushed the image. Required.
  repository: ""
  # Defaults to the chart's version.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets with registry credentials.
  pullSecrets: []

# The S3 bucket for logs and rules. Required, unless `structuredConfig` configures a store.
s3:
  bucket: ""
  # On EKS, this defaults to the cluster's region.
  region: ""
  # The URL of an S3-compatible service, such as http://minio:9000.
  endpoint: ""

# How long logs are kept, such as 30d. With 0s, they are kept for ever.
retention: 0s

serviceAccount:
  create: true
  # Defaults to the name of the StatefulSet.
  name: ""
  # The IAM role that may use the bucket. EKS Pod Identity does not need it.
  roleArn: ""
  annotations: {}

# A Secret with the keys write-token, read-token, admin-token, metrics-token, cluster-secret and
# session-secret. By default the chart generates one. Argo CD and `helm template` need your own,
# because they cannot read the previous values and would generate new ones each time.
existingSecret: ""

# Settings of lokits or Loki. They override the chart's, except that `auth.tokens` are added.
structuredConfig: {}
# Names of Secrets to mount. Each key becomes the file /etc/lokits/secrets/NAME/KEY.
secretMounts: []
extraArgs: []
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

# Each replica's volume for the write-ahead log and the index cache. Kubernetes does not let an
# upgrade change these.
persistence:
  size: 20Gi
  # Defaults to the cluster's default class.
  storageClass: ""

# lokits derives its memory budget from the memory limit.
resources:
  requests: {cpu: 1, memory: 2Gi}
  limits: {memory: 2Gi}

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# By default, each replica requires a node of its own, and prefers a zone of its own.
affinity: {}

# A DaemonSet that collects the logs of all pods.
agent:
  enabled: false
  # The agent reads files of its node as root, which needs the `privileged` pod security level.
  # Name an existing namespace with that level if the release's namespace is stricter.
  namespace: ""
  # Further settings of its client, such as `tenant_id` or `external_labels`.
  client: {}
  pipelineStages:
    - cri: {}
    # A line that got no `stream` label is in Docker's format.
    - match: {selector: '{filename=~".+", stream=""}', stages: [{docker: {}}]}
  # Stores each stack trace as one entry. It runs after `pipelineStages`.
  joinStackTraces: false
  # Where Docker keeps the files to which the logs of pods link. If empty, it is not mounted.
  dockerLogs: /var/lib/docker/containers
  extraRelabelConfigs: []
  extraArgs: []
  extraEnv: []
  extraEnvFrom: []
  extraVolumes: []
  extraVolumeMounts: []
  podAnnotations: {}
  podLabels: {}
  affinity: {}
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
  priorityClassName: ""
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: [{operator: Exists}]

# With an ingress, /metrics also requires a token.
ingress:
  enabled: false
  host: ""
  className: ""
  # A Secret with the host's certificate. Leave it empty only if the controller has its own.
  tlsSecret: ""
  annotations: {}

# These two need the Prometheus operator. `labels` must match your Prometheus's selectors.
serviceMonitor:
  enabled: false
  labels: {}
prometheusRule:
  enabled: false
  labels: {}

# Objects that the sidecar of Grafana's chart loads.
grafana:
  # The namespace that the sidecar watches. Defaults to the release's namespace.
  namespace: ""
  dataSource:
    enabled: false
    # The tenant to query. Required if `auth_enabled` is true.
    tenant: ""
  dashboard:
    enabled: false
