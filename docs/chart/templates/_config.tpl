{{/* The chart's settings for the server. The number of replicas is not among them, so scaling restarts no pod. */}}
{{- define "lokits.baseConfig" -}}
{{- $gossipPort := dig "memberlist" "bind_port" 7946 .Values.structuredConfig -}}
auth_enabled: false
# Keep serving until the Service has stopped sending requests to a terminating pod.
shutdown_delay: 5s
server:
  http_listen_address: ""
  http_listen_port: 3100
  grpc_listen_port: 9095
  admin_routes: signed-in
# Probes have their own port, so that TLS and authentication settings cannot break them.
internal_server:
  enable: true
  http_listen_address: ""
  http_listen_port: 3101
auth:
  tokens:
    - {name: write, token_file: /etc/lokits/credentials/write-token, write: ["*"]}
    - {name: read, token_file: /etc/lokits/credentials/read-token, read: ["*"]}
    - {name: admin, token_file: /etc/lokits/credentials/admin-token, read: ["*"], admin: ["*"]}
    # This tenant has no logs. Reading it allows the metrics of all tenants.
    - {name: metrics, token_file: /etc/lokits/credentials/metrics-token, read: [lokits-metrics]}
  {{- with dig "auth" "oidc" dict .Values.structuredConfig }}
  {{- if not .session_secret }}
  oidc: {session_secret_file: /etc/lokits/credentials/session-secret}
  {{- end }}
  {{- end }}
  {{- if .Values.ingress.enabled }}
  # The metrics and the version must not be public.
  open_paths: [/ready]
  {{- end }}
cluster_auth:
  secret_file: /etc/lokits/credentials/cluster-secret
memberlist:
  bind_port: {{ $gossipPort }}
  join_members: ["{{ include "lokits.name" . }}-members.{{ .Release.Namespace }}.svc:{{ $gossipPort }}"]
common:
  # Loki's charts use this path too, so the directories in their configurations are on the volume.
  path_prefix: /var/loki
  {{- if .Values.s3.bucket }}
  storage:
    s3:
      bucketnames: {{ .Values.s3.bucket | quote }}
      {{- with .Values.s3.region }}
      region: {{ . | quote }}
      {{- end }}
      {{- with .Values.s3.endpoint }}
      endpoint: {{ . | quote }}
      s3forcepathstyle: true
      {{- end }}
  {{- end }}
ingester:
  lifecycler:
    # With join_members, this gives a server the defaults of `--join`, such as three copies.
    membership: {{ .Values.mode }}
  {{- if eq .Values.mode "cluster" }}
  # The grace period, less the shutdown delay and the time to leave the ring. A single pod gives up
  # sooner, because it returns to its volume and nothing serves meanwhile.
  shutdown_flush_timeout: 285s
  {{- end }}
ruler:
  wal: {dir: /var/loki/ruler-wal}
compactor:
  retention_enabled: true
limits_config:
  retention_period: {{ .Values.retention }}
{{- end }}

{{/* The server's configuration file: `structuredConfig` merged over the chart's settings. */}}
{{- define "lokits.config" -}}
{{- $base := include "lokits.baseConfig" . | fromYaml -}}
{{- $tokens := concat $base.auth.tokens (dig "auth" "tokens" list .Values.structuredConfig) -}}
{{- $config := mergeOverwrite $base (deepCopy .Values.structuredConfig) -}}
{{- $_ := set $config.auth "tokens" $tokens -}}
{{- toYaml $config -}}
{{- end }}

{{/* The agent's configuration file. */}}
{{- define "lokits.agentConfig" -}}
{{- $pushUrl := printf "%s/loki/api/v1/push" (include "lokits.url" .) -}}
{{- $client := dict "url" $pushUrl "bearer_token_file" "/etc/lokits/credentials/write-token" -}}
{{- $stages := .Values.agent.pipelineStages -}}
{{- if .Values.agent.joinStackTraces -}}
{{- $stages = append (default list $stages) (dict "stack_traces" dict) -}}
{{- end -}}
server: {http_listen_port: 9080}
positions: {filename: /var/lib/lokits-agent/positions.yaml}
clients:
  - {{ mergeOverwrite $client .Values.agent.client | toJson }}
scrape_configs:
  - job_name: pods
    kubernetes_sd_configs: [{role: pod}]
    pipeline_stages: {{ toJson $stages }}
    relabel_configs:
      # `app` is the workload's name. Each rule that matches overrides those before it.
      - {target_label: app, source_labels: [__meta_kubernetes_pod_name]}
      # A static pod's controller is its node, which says nothing about the workload.
      - target_label: app
        source_labels: [__meta_kubernetes_pod_controller_kind, __meta_kubernetes_pod_controller_name, app]
        regex: "Node;.*;(.+)|.+;(.+);.*"
        replacement: $1$2
      # A Deployment adds a hash to the names of its ReplicaSets, and a CronJob a time to its Jobs.
      - target_label: app
        source_labels: [__meta_kubernetes_pod_controller_kind, app]
        regex: "ReplicaSet;(.+)-[4-9bcdf]{6,10}|Job;(.+)-[0-9]{8,}"
        replacement: $1$2
      - {target_label: app, source_labels: [__meta_kubernetes_pod_label_app], regex: (.+)}
      - {target_label: app, source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name], regex: (.+)}
      - {target_label: service_name, source_labels: [app]}
      {{- range list "instance" "component" }}
      - {target_label: {{ . }}, source_labels: [__meta_kubernetes_pod_label_{{ . }}]}
      - {target_label: {{ . }}, source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_{{ . }}], regex: (.+)}
      {{- end }}
      - {target_label: namespace, source_labels: [__meta_kubernetes_namespace]}
      - {target_label: job, source_labels: [namespace, app], separator: /}
      - {target_label: pod, source_labels: [__meta_kubernetes_pod_name]}
      - {target_label: container, source_labels: [__meta_kubernetes_pod_container_name]}
      - {target_label: node_name, source_labels: [__meta_kubernetes_pod_node_name]}
      # A pod's log directory ends in its UID, or for a static pod in the hash of its manifest.
      {{- range list "uid" "annotation_kubernetes_io_config_hash" }}
      - target_label: __path__
        source_labels: [namespace, pod, __meta_kubernetes_pod_{{ . }}, container]
        regex: "(.+);(.+);([0-9a-f-]+);(.+)"
        replacement: /var/log/pods/${1}_${2}_${3}/${4}/*.log
      {{- end }}
      {{- range .Values.agent.extraRelabelConfigs }}
      - {{ toJson . }}
      {{- end }}
{{- end }}
