{{/*
The volumes with the node's configuration and keys. Each is mounted at its name. None uses subPath,
so Kubernetes updates the files, and the node reloads certificates and the cluster secret.
*/}}
{{- define "triagemq.volumes" -}}
{{- $name := include "triagemq.name" . -}}
- name: secrets
  secret:
    secretName: {{ include "triagemq.secretName" . | quote }}
    defaultMode: 0440
    items: [{key: {{ quote .Values.secret.clusterSecretKey }}, path: cluster-secret}]
- name: config
  configMap:
    name: {{ quote $name }}
    items: [{key: triagemq.toml, path: triagemq.toml}]
{{- with .Values.tls.secretName }}
{{ include "triagemq.secretVolume" (list "tls" . "tls.crt" "tls.key") }}
{{- end }}
{{- with .Values.tls.clientCASecretName }}
{{ include "triagemq.secretVolume" (list "client-ca" . "ca.crt") }}
{{- end }}
{{- with .Values.peerTLS.secretName }}
{{ include "triagemq.secretVolume" (list "peer-tls" . "tls.crt" "tls.key" "ca.crt") }}
{{- end }}
{{- range $i, $issuer := .Values.oauth.issuers }}
{{- with $issuer.clientSecretName }}
{{ include "triagemq.secretVolume" (list (printf "oauth-%d" $i) . "client-secret") }}
{{- end }}
{{- end }}
{{- if .Values.oauth.kubernetes.enabled }}
- name: kubernetes
  projected:
    defaultMode: 0440
    sources:
      - serviceAccountToken: {path: token, expirationSeconds: 3600}
      - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}
{{- with .Values.definitions }}
{{- if or .inline .configMapName .secretName }}
- name: definitions
  projected:
    defaultMode: 0440
    sources:
      {{- if .inline }}
      - configMap: {name: {{ quote $name }}, items: [{key: definitions.json, path: values.json}]}
      {{- end }}
      {{- with .configMapName }}
      - configMap: {name: {{ quote . }}}
      {{- end }}
      {{- with .secretName }}
      - secret: {name: {{ quote . }}}
      {{- end }}
{{- end }}
{{- end }}
{{ include "triagemq.trustedCAsVolume" . }}
{{- end }}

{{- define "triagemq.trustedCAsVolume" -}}
{{- with .Values.trustedCAs.configMapName -}}
- name: trusted-cas
  configMap: {name: {{ quote . }}}
{{- end }}
{{- end }}

{{/*
A volume with some keys of a Secret. The argument lists the volume's name, the Secret's name and the
keys. If a key is missing, the pod's events name it.
*/}}
{{- define "triagemq.secretVolume" -}}
- name: {{ index . 0 }}
  secret:
    secretName: {{ index . 1 | quote }}
    defaultMode: 0440
    items:
      {{- range slice . 2 }}
      - {key: {{ . }}, path: {{ . }}}
      {{- end }}
{{- end }}
