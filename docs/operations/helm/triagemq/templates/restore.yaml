{{- define "triagemq.restoreArgs" -}}
- restore
- {{ print "--from=" .Values.restore.from | quote }}
- --data-dir=/data/node
- --node-id={{ include "triagemq.name" . }}-0
# The node replaces this address with its own when it starts.
- --advertise-host=$(POD_IP)
{{- with get .Values.config "log-store" }}
- --log-store={{ . }}
{{- end }}
{{- if .Values.restore.identitySecretName }}
- --identity=/identity/identity
{{- end }}
{{- end }}

{{- define "triagemq.restoreVolumes" -}}
{{- with .Values.restore.identitySecretName }}
{{ include "triagemq.secretVolume" (list "identity" . "identity") }}
{{- end }}
{{ include "triagemq.trustedCAsVolume" . }}
{{- end }}

{{- if .Values.restore.from }}
{{- $claim := printf "data-%s-0" (include "triagemq.name" .) }}
{{- $labels := merge (include "triagemq.restoreSelector" . | fromYaml) .Values.podLabels .Values.commonLabels }}
{{- $pod := dict "root" . "spec" (dict "restartPolicy" "Never") }}
{{- $_ := set $pod "container" (dict "args" (include "triagemq.restoreArgs" . | fromYamlArray)) }}
{{- $_ = set $pod "volumes" (include "triagemq.restoreVolumes" . | fromYamlArray) }}
{{- $_ = set $pod "claims" (list (dict "name" "data" "persistentVolumeClaim" (dict "claimName" $claim))) }}
{{- $keep := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" }}
# The StatefulSet finds this claim by its name, so it must remain when restore.from is removed.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{- include "triagemq.metadata" (dict "root" . "name" $claim "annotations" $keep) | nindent 2 }}
spec: {{- include "triagemq.claim" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "triagemq.metadata" (dict "root" . "suffix" "-restore") | nindent 2 }}
spec:
  # An interrupted restore continues when it runs again.
  backoffLimit: 2
  template:
    metadata:
      labels: {{- toYaml $labels | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec: {{- include "triagemq.podSpec" $pod | nindent 6 }}
{{- end }}
