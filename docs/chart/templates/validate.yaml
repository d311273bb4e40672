{{- /* Rejects values that the schema allows, but that would give a broken installation. */ -}}
{{- $config := include "lokits.config" . | fromYaml }}

{{- if not (or $config.common.storage (and $config.schema_config $config.storage_config)) }}
  {{- fail "set s3.bucket, or another object store in structuredConfig.common.storage" }}
{{- end }}

{{- if ne .Values.retention "0s" }}
  {{- $hasOtherPeriod := ne (toString $config.limits_config.retention_period) .Values.retention }}
  {{- if or $hasOtherPeriod (not $config.compactor.retention_enabled) }}
    {{- fail "structuredConfig overrides retention with limits_config.retention_period or compactor.retention_enabled: set it in one place" }}
  {{- end }}
{{- end }}

{{- /* The chart enables retention and Loki does not, so a copied period could start to delete logs. */}}
{{- $limits := .Values.structuredConfig.limits_config | default dict }}
{{- $compactor := .Values.structuredConfig.compactor | default dict }}
{{- $hasRetentionRules := or $limits.retention_period $limits.retention_stream }}
{{- if and $config.schema_config $hasRetentionRules (not (hasKey $compactor "retention_enabled")) }}
  {{- fail "structuredConfig has a retention period: set structuredConfig.compactor.retention_enabled to true to delete older logs, or to false to keep them" }}
{{- end }}

{{- if and .Values.serviceAccount.roleArn (not .Values.serviceAccount.create) }}
  {{- fail "serviceAccount.roleArn needs serviceAccount.create; annotate your own service account instead" }}
{{- end }}

{{- if $config.auth_enabled }}
  {{- if and .Values.agent.enabled (not .Values.agent.client.tenant_id) }}
    {{- fail "auth_enabled is true, so set agent.client.tenant_id" }}
  {{- end }}
  {{- if and .Values.grafana.dataSource.enabled (not .Values.grafana.dataSource.tenant) }}
    {{- fail "auth_enabled is true, so set grafana.dataSource.tenant" }}
  {{- end }}
{{- end }}

{{- if and $config.server.http_tls_config (or .Values.serviceMonitor.enabled .Values.grafana.dataSource.enabled) }}
  {{- fail "serviceMonitor and grafana.dataSource do not support server.http_tls_config: end TLS at the ingress, or disable them" }}
{{- end }}

{{- if regexMatch "^v?0\\.[0-6]\\." (toString .Values.image.tag) }}
  {{- fail "image.tag is older than 0.7.0, and would keep one copy of each line with this chart: upgrade the image, or use the chart of its release" }}
{{- end }}
