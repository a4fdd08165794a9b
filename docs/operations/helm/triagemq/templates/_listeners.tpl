{{/*
The listeners that other pods can reach, by service. A listener's flag is its name with "-addr".
*/}}
{{- define "triagemq.listeners" -}}
{{- $on := .Values.listeners -}}
clients:
  {{- if $on.amqp }}
  - {name: amqp, port: 5672}
  {{- end }}
  {{- if $on.amqps }}
  - {name: amqps, port: 5671}
  {{- end }}
  {{- if $on.sqs }}
  - {name: sqs, port: 9324}
  {{- end }}
  {{- if $on.sqsTLS }}
  - {name: sqs-tls, port: 9325}
  {{- end }}
  {{- if $on.kafka }}
  - {name: kafka, port: 9092}
  {{- end }}
  {{- if $on.kafkaTLS }}
  - {name: kafka-tls, port: 9093}
  {{- end }}
management:
  {{- if $on.http }}
  - {name: http, port: 15672}
  {{- end }}
  {{- if $on.https }}
  - {name: https, port: 15671}
  {{- end }}
nodes:
  - {name: peer, port: 7672}
  - {name: gossip, port: 7946}
{{- end }}
