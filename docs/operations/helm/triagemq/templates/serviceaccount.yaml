{{- if .Values.serviceAccount.create }}
{{- $name := include "triagemq.serviceAccountName" . }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "triagemq.metadata" (dict "root" . "name" $name "annotations" .Values.serviceAccount.annotations) | nindent 2 }}
automountServiceAccountToken: false
{{- end }}
