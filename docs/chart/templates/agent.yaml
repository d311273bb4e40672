{{- /* The agent, which sends the logs of each node's pods to the server. */ -}}
{{- if .Values.agent.enabled }}
{{- $name := printf "%s-agent" (include "lokits.name" .) }}
{{- $namespace := include "lokits.agentNamespace" . }}
{{- /* Cluster roles and directories of nodes are shared by the releases of all namespaces. */}}
{{- $globalName := printf "%s-%s" .Release.Namespace $name }}
{{- $configFile := include "lokits.agentConfig" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  labels: {{- include "lokits.agentLabels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $globalName }}
  labels: {{- include "lokits.agentLabels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $globalName }}
  labels: {{- include "lokits.agentLabels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $globalName }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $namespace }}}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-config
  namespace: {{ $namespace }}
  labels: {{- include "lokits.agentLabels" . | nindent 4 }}
stringData:
  agent.yaml: | {{- $configFile | nindent 4 }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  labels: {{- include "lokits.agentLabels" . | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "lokits.agentLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "lokits.agentLabels" . | nindent 8 }}
        {{- with .Values.agent.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        checksum/config: {{ sha256sum $configFile }}
        {{- with .Values.agent.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "lokits.commonPodFields" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      # The log files of pods belong to root.
      securityContext: {runAsUser: 0, runAsGroup: 0, seccompProfile: {type: RuntimeDefault}}
      priorityClassName: {{ .Values.agent.priorityClassName | quote }}
      nodeSelector: {{ toJson .Values.agent.nodeSelector }}
      tolerations: {{ toJson .Values.agent.tolerations }}
      affinity: {{ toJson .Values.agent.affinity }}
      containers:
        - name: agent
          {{- include "lokits.commonContainerFields" . | nindent 10 }}
          command: [/usr/bin/lokits, ingest]
          args:
            - -config.file=/etc/lokits/config/agent.yaml
            {{- with .Values.agent.extraArgs }}{{ toYaml . | nindent 12 }}{{ end }}
          env:
            # The agent watches the pods of the node with this name.
            - name: HOSTNAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- with .Values.agent.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          envFrom: {{ toJson .Values.agent.extraEnvFrom }}
          ports:
            - {name: http, containerPort: 9080}
          # /ready would fail on a node whose pods are all dropped by relabelling.
          readinessProbe:
            tcpSocket: {port: http}
          resources: {{ toJson .Values.agent.resources }}
          volumeMounts:
            - {name: config, mountPath: /etc/lokits/config, readOnly: true}
            - {name: credentials, mountPath: /etc/lokits/credentials, readOnly: true}
            - {name: pod-logs, mountPath: /var/log/pods, readOnly: true}
            - {name: state, mountPath: /var/lib/lokits-agent}
            {{- with .Values.agent.dockerLogs }}
            - {name: docker-logs, mountPath: {{ quote . }}, readOnly: true}
            {{- end }}
            {{- with .Values.agent.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - {name: config, secret: {secretName: {{ $name }}-config}}
        - name: credentials
          secret:
            secretName: {{ .Values.existingSecret | default $name }}
            items: [{key: write-token, path: write-token}]
        - {name: pod-logs, hostPath: {path: /var/log/pods}}
        # The read positions and the queue of unsent lines must outlive the pod.
        - {name: state, hostPath: {path: /var/lib/{{ $globalName }}, type: DirectoryOrCreate}}
        {{- with .Values.agent.dockerLogs }}
        - {name: docker-logs, hostPath: {path: {{ quote . }}}}
        {{- end }}
        {{- with .Values.agent.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}
