{{/* The common fields of the PodMonitor's endpoints. The argument has the keys "root" and "job". */}}
{{- define "triagemq.endpoint" -}}
{{- $monitor := .root.Values.monitoring.podMonitor -}}
interval: {{ $monitor.interval }}
{{- if .root.Values.listeners.https }}
{{- $service := printf "%s-http.%s.svc" (include "triagemq.name" .root) .root.Release.Namespace }}
port: https
scheme: https
tlsConfig: {{- merge dict $monitor.tlsConfig (dict "serverName" $service) | toYaml | nindent 2 }}
{{- else }}
port: http
{{- end }}
relabelings:
  - {action: replace, targetLabel: job, replacement: {{ .job }}}
  # A pod keeps its name when it restarts, but not its address.
  - {action: replace, targetLabel: instance, sourceLabels: [pod, namespace], separator: .}
{{- end }}

{{- $job := include "triagemq.job" . }}
{{- $metadata := include "triagemq.metadata" (dict "root" . "labels" .Values.monitoring.labels) }}
{{- if .Values.monitoring.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- $metadata | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "triagemq.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - path: /metrics
      {{- include "triagemq.endpoint" (dict "root" . "job" $job) | nindent 6 }}
    {{- with .Values.monitoring.podMonitor.secretName }}
    - path: /metrics/detailed
      params:
        family: [queue_coarse_metrics, queue_metrics, queue_delivery_metrics]
      basicAuth:
        username: {name: {{ quote . }}, key: username}
        password: {name: {{ quote . }}, key: password}
      {{- include "triagemq.endpoint" (dict "root" $ "job" (print $job "-queues")) | nindent 6 }}
    {{- end }}
{{- end }}
{{- if .Values.monitoring.rules.enabled }}
{{- /* The rules are restricted to the jobs of this release, so that several releases can have them. */}}
{{- $rules := .Files.Get "files/alerts.yml" }}
{{- $rules = replace `job=~"triagemq.*-outbox"` (printf `job="%s-outbox"` $job) $rules }}
{{- $rules = replace `job=~"triagemq.*-queues"` (printf `job="%s-queues"` $job) $rules }}
{{- $rules = replace `job=~"triagemq.*", job!~".*-(queues|outbox)"` (printf `job="%s"` $job) $rules }}
{{- $rules = replace `job=~"triagemq.*"` (printf `job=~"%s(-queues)?"` $job) $rules }}
{{- $rules = replace `triagemq:findings:current{` (printf `triagemq:findings:current{job="%s", ` $job) $rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- $metadata | nindent 2 }}
spec: {{- fromYaml $rules | toYaml | nindent 2 }}
{{- end }}
