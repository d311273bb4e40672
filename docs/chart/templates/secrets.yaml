{{- /*
All objects that contain a credential. They share this file because each credential must be
generated only once. An upgrade reuses the values of the installed Secret.
*/ -}}
{{- $name := include "lokits.name" . }}
{{- /* With an existing Secret, Grafana takes the token from its own environment. */}}
{{- $readToken := "$LOKITS_READ_TOKEN" }}

{{- if not .Values.existingSecret }}
{{- $installed := lookup "v1" "Secret" .Release.Namespace $name }}
{{- $credentials := dict }}
{{- range list "write-token" "read-token" "admin-token" "metrics-token" "cluster-secret" "session-secret" }}
  {{- $_ := set $credentials . (dig "data" . (randAlphaNum 48 | b64enc) $installed) }}
{{- end }}
{{- $readToken = get $credentials "read-token" | b64dec | trim }}
{{- /*
A rollback applies an earlier manifest again, which would restore a revoked token. So this Secret is
a hook, which is in no manifest, and is written only when a key is missing.
*/}}
{{- $data := merge (deepCopy $credentials) (dig "data" dict $installed) }}
{{- if ne (len $data) (len (dig "data" dict $installed)) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "lokits.labels" . | nindent 4 }}
  # Like the volumes, the credentials outlive the release, so clients work after a reinstallation.
  annotations: {helm.sh/hook: "pre-install,pre-upgrade"}
data: {{- toYaml $data | nindent 2 }}
{{- end }}

{{- if .Values.agent.enabled }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-agent
  namespace: {{ include "lokits.agentNamespace" . }}
  labels: {{- include "lokits.agentLabels" . | nindent 4 }}
data: {{- pick $credentials "write-token" | toYaml | nindent 2 }}
{{- end }}
{{- end }}

{{- if .Values.grafana.dataSource.enabled }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-datasource
  namespace: {{ .Values.grafana.namespace | default .Release.Namespace }}
  labels: {{- include "lokits.labels" . | nindent 4 }}
    grafana_datasource: "1"
stringData:
  {{ $name }}.yaml: |
    apiVersion: 1
    datasources:
      - name: {{ $name }}
        uid: {{ $name | trunc 40 }}
        type: loki
        access: proxy
        url: {{ include "lokits.url" . }}
        jsonData:
          httpHeaderName1: Authorization
          httpHeaderName2: X-Scope-OrgID
        secureJsonData:
          httpHeaderValue1: Bearer {{ $readToken }}
          httpHeaderValue2: {{ .Values.grafana.dataSource.tenant | default "fake" | quote }}
{{- end }}
