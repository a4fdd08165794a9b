{{- if .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "triagemq.metadata" (dict "root" .) | nindent 2 }}
spec:
  # This keeps a quorum running during a drain.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "triagemq.selector" . | nindent 6 }}
{{- end }}
