{{/* The port of a URL. */}}
{{- define "triagemq.portOf" -}}
{{- $url := urlParse . -}}
{{ regexFind ":[0-9]+$" $url.host | trimPrefix ":" | default (ternary "80" "443" (eq $url.scheme "http")) }}
{{- end }}

{{/* An egress rule. The argument has the keys "urls", "to" and, optionally, further "ports". */}}
{{- define "triagemq.egressRule" -}}
{{- $ports := .ports | default list -}}
{{- range compact .urls }}
{{- $ports = append $ports (include "triagemq.portOf" .) }}
{{- end -}}
- ports:
    {{- range uniq $ports }}
    - port: {{ . }}
    {{- end }}
  {{- with .to }}
  to: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}

{{/* The egress rules that the nodes and a restore have in common. */}}
{{- define "triagemq.commonEgress" -}}
{{- $egress := .Values.networkPolicy.egress -}}
# DNS. A cache on the pod's machine has no labels, so the destination is not restricted.
- ports: [{port: 53}, {port: 53, protocol: UDP}]
{{- if or .Values.backup.to .Values.restore.from }}
# S3. Amazon's endpoints, and the service that issues the keys of a role, use port 443.
{{- $amazon := ternary list (list "443") (not (empty (and .Values.s3.endpoint .Values.s3.secretName))) }}
{{ include "triagemq.egressRule" (dict "urls" (list .Values.s3.endpoint) "ports" $amazon "to" $egress.s3To) }}
{{- end }}
{{- with $egress.extraRules }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- $policy := .Values.networkPolicy }}
{{- if $policy.enabled }}
{{- $listeners := include "triagemq.listeners" . | fromYaml }}
{{- $nodes := dict "matchLabels" (include "triagemq.selector" . | fromYaml) | toJson }}
{{- $peers := prepend $policy.otherSite (dict "podSelector" (fromJson $nodes)) | toJson }}
{{- $management := list }}
{{- range $listeners.management }}
{{- $management = append $management (pick . "port") }}
{{- end }}
{{- $peerPorts := concat (list (dict "port" 7672) (dict "port" 7946) (dict "port" 7946 "protocol" "UDP")) $management }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "triagemq.metadata" (dict "root" .) | nindent 2 }}
spec:
  podSelector: {{ $nodes }}
  policyTypes: [Ingress{{ if $policy.egress.restricted }}, Egress{{ end }}]
  ingress:
    # Clients.
    - ports:
        {{- range $listeners.clients }}
        - port: {{ .port }}
        {{- end }}
      {{- with $policy.clientsFrom }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    # The other nodes.
    - ports: {{ toJson $peerPorts }}
      from: {{ $peers }}
    # Management. The kubelet and kubectl port-forward are not affected.
    - ports: {{ toJson $management }}
      {{- with $policy.managementFrom }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
  {{- if $policy.egress.restricted }}
  egress:
    # The other nodes.
    - ports: {{ toJson $peerPorts }}
      to: {{ $peers }}
    {{- with .Values.oauth.issuers }}
    {{- $urls := list }}
    {{- range . }}
    {{- $urls = concat $urls (list .issuer (get . "keys-url")) }}
    {{- end }}
    # Token issuers.
    {{- include "triagemq.egressRule" (dict "urls" $urls "to" $policy.egress.issuersTo) | nindent 4 }}
    {{- end }}
    {{- if .Values.oauth.kubernetes.enabled }}
    {{- $urls := list .Values.oauth.kubernetes.keysURL }}
    # The API server. A policy applies to the port behind its service, which is often 6443.
    {{- include "triagemq.egressRule" (dict "urls" $urls "ports" (list "6443") "to" $policy.egress.apiServerTo) | nindent 4 }}
    {{- end }}
    {{- include "triagemq.commonEgress" . | nindent 4 }}
  {{- end }}
{{- if and .Values.restore.from $policy.egress.restricted }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "triagemq.metadata" (dict "root" . "suffix" "-restore") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "triagemq.restoreSelector" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  egress: {{- include "triagemq.commonEgress" . | nindent 4 }}
{{- end }}
{{- end }}
