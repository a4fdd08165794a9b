apiVersion: v1
kind: ConfigMap
metadata: {{- include "triagemq.metadata" (dict "root" .) | nindent 2 }}
data:
  triagemq.toml: |
    # The other settings are flags in the StatefulSet.
    {{- print (include "triagemq.membership" .) (include "triagemq.settings" .) | trim | nindent 4 }}
  {{- with .Values.definitions.inline }}
  definitions.json: |
    {{- toPrettyJson . | nindent 4 }}
  {{- end }}
