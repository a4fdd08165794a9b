# The guide is docs/operations/helm/README.md. The chart creates no Secrets. Every Secret and
# ConfigMap that these values name must exist in the release's namespace.
# The defaults describe the same cluster as the Kustomize base: a StatefulSet, three services, a
# PodDisruptionBudget and a NetworkPolicy.

# The name of the StatefulSet, and the prefix of all other names. The default is the release's name,
# plus "-triagemq" unless that name contains "triagemq". The limit is 38 characters.
fullnameOverride: ""
# Labels for all objects and pods. They are not used in selectors, so you can change them.
commonLabels: {}

# Required. Build the image with "make image", and set the repository and a tag or a digest.
image:
  repository: ""
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Use 3 or 5. Before you lower the number, make the highest-numbered nodes leave the cluster.
replicas: 3

# For a cluster that spans two regions, with one release in each.
site:
  # The name of this release's site. Set it in both releases.
  name: ""
  # If it is true, the nodes join the cluster of the other site, and never form one of their own.
  standby: false
  # Gossip addresses (HOST:7946) of the other site's nodes. A name can resolve to several nodes.
  # Replication needs no other DNS names, and "triagemq standby" uses only the addresses in --url.
  join: []

# The Secret with the key that the nodes share, and the password of the first administrator.
secret:
  # The default is the name of the StatefulSet.
  name: ""
  clusterSecretKey: cluster-secret
  passwordKey: default-pass
# The first administrator. The name and the password are used only when the cluster is created.
defaultUser: admin

# If amqp or http is false, that listener accepts connections only from inside the pod.
# http and https are ports of the management service, and the others of the service for clients.
listeners:
  amqp: true      # 5672
  amqps: false    # 5671
  http: true      # 15672
  https: false    # 15671
  sqs: false      # 9324
  sqsTLS: false   # 9325
  kafka: false    # 9092
  kafkaTLS: false # 9093

# The certificate of the listeners amqps, https, sqsTLS and kafkaTLS.
tls:
  # A Secret with the keys tls.crt and tls.key.
  secretName: ""
  # A Secret with the key ca.crt. If it is set, AMQPS clients need a certificate from that CA.
  clientCASecretName: ""

# Certificates between the nodes, in addition to the cluster secret, which already encrypts their
# traffic. A node that has them cannot connect to a node that has none. To turn them on or off
# later, upgrade with "replicas: 0", wait until the pods are gone, and upgrade again with the
# original number of replicas.
peerTLS:
  # A Secret with the keys tls.crt, tls.key and ca.crt.
  secretName: ""
  # A DNS name that every node's certificate must contain. Set it if the CA has other uses.
  name: ""

# The address that a node gives to clients: "ip" for the pod's IP address, or "dns" for its DNS
# name. "auto" means "dns" if the https or kafkaTLS listener is on, because a certificate cannot
# list the IP addresses of future pods. Otherwise, "auto" gives names only to Kafka clients, and
# only if site.name is empty. The nodes reach each other at their IP addresses, unless extraArgs
# sets --advertise-host or the image is older than 0.6.0. An advertised name can have at most about
# 75 characters, and the chart refuses a longer one.
advertise: auto
# If it is set, a node gives clients the name POD.DOMAIN instead of its name in Kubernetes' DNS. You
# must publish these names yourself. The image's server must have --peer-advertise-host.
advertiseDomain: ""
# The DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local

# A ConfigMap with further CA certificates that the nodes trust for token issuers and S3.
trustedCAs:
  configMapName: ""

# Further server settings, with the file keys from docs/reference/configuration.md, such as:
#   log-format: json
#   disk-free-low: 2GiB
config: {}

# Definitions in RabbitMQ's export format, which the cluster imports when a node starts. You can
# combine the sources. If any of them has users, defaultUser is not created.
definitions:
  # The definitions themselves. They are stored in a ConfigMap, so keep users out of them.
  inline: {}
  # A ConfigMap and a Secret in which each key is a definitions file.
  configMapName: ""
  secretName: ""

# Logins with tokens.
oauth:
  # Each entry has the keys of an [[oauth]] table, as in docs/operations/single-sign-on.md. In place
  # of client-secret-file, clientSecretName can name a Secret with the key client-secret:
  #   - issuer: https://login.example.org
  #     audience: triagemq
  #     client-id: triagemq-ui
  #     clientSecretName: triagemq-sign-on
  issuers: []
  # Accept the service-account tokens of this Kubernetes cluster, with keys from its API server. On
  # Amazon EKS, leave this off, and add the cluster's public issuer to "issuers" instead. It has
  # the form https://oidc.eks.REGION.amazonaws.com/id/ID, and is the only source of keys that AWS
  # documents.
  kubernetes:
    enabled: false
    # This must equal the issuer that "kubectl get --raw /.well-known/openid-configuration" prints.
    issuer: https://kubernetes.default.svc.cluster.local
    keysURL: https://kubernetes.default.svc/openid/v1/jwks
    audience: triagemq
    userPrefix: "k8s:"

# Scheduled backups to S3-compatible storage.
backup:
  # A location such as s3://BUCKET/PREFIX. If it is empty, the cluster takes no backups.
  to: ""
  every: 24h
  # The number of backups to keep. 0 keeps all.
  keep: 0
  # The age public keys to which backups are encrypted. Without any, backups are not encrypted.
  recipients: []

# Access to the storage, for backups and for a restore.
s3:
  # The URL of the storage, unless it is Amazon S3.
  endpoint: ""
  region: ""
  # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Leave it empty to use the
  # role of the service account, and name the role in serviceAccount.annotations, as in
  # eks.amazonaws.com/role-arn.
  secretName: ""

# While "from" is set, the release runs no nodes, and a Job restores that backup into the volume of
# the first node. Use it only to install a new release.
restore:
  # A backup, such as s3://BUCKET/KEY. A prefix selects the newest backup below it.
  from: ""
  # For an encrypted backup, a Secret whose key "identity" has the age private key.
  identitySecretName: ""

# The volume of each node. Kubernetes refuses to change these values in an existing StatefulSet.
# The guide explains how to grow the volumes.
persistence:
  size: 50Gi
  # If it is empty, the default storage class of the Kubernetes cluster is used.
  storageClass: ""

# Publishers are blocked at 60% of the memory limit. Set no CPU limit, because a throttled leader
# misses heartbeats.
resources:
  requests: {cpu: "1", memory: 4Gi}
  limits: {memory: 4Gi}

# Each value is "required", "preferred" or "none". With "required", a pod stays pending if it cannot
# have a machine of its own, or if there are fewer than three zones for the pods. "none"
# removes the chart's rule. If your own topology spread constraint has the same topologyKey and
# whenUnsatisfiable as the chart's, it replaces the chart's with "zones: preferred", and the chart
# fails with "zones: required".
spread:
  machines: required
  zones: preferred

podDisruptionBudget:
  enabled: true

# Use "spec" to set any field of a Service's spec, such as type or loadBalancerSourceRanges. If
# you set "ports", list every port that the service should have.
services:
  # AMQP, SQS and Kafka. The service has the name of the StatefulSet.
  clients: {annotations: {}, spec: {}}
  # The management API, the web UI and the metrics. The service's name ends in "-http".
  management: {annotations: {}, spec: {}}
  # The headless service that gives each pod a DNS name. Its name ends in "-nodes".
  nodes: {annotations: {}}

# The lists named "...From" and "...To" hold NetworkPolicy peers. An empty list allows any address.
networkPolicy:
  enabled: true
  clientsFrom: []
  managementFrom:
    - podSelector: {}
    - namespaceSelector:
        matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: [keda, monitoring]}]
  # The pods of the other site, which may use the ports between nodes. An empty list allows none.
  otherSite: []
  egress:
    # Allow only connections to the other nodes, to DNS, and to the ports of the issuers and the
    # storage that these values name.
    restricted: false
    issuersTo: []
    apiServerTo: []
    s3To: []
    # Further egress rules, for example for a proxy or for the agent that provides S3 credentials.
    extraRules: []

# Objects for the Prometheus Operator. The Prometheus job is named triagemq/NAMESPACE/NAME/metrics.
# The alert rules read only the metrics of their own release, so several releases can enable them.
monitoring:
  # The labels by which your Prometheus selects its PodMonitors and PrometheusRules.
  labels: {}
  podMonitor:
    enabled: false
    # The alert rules need an interval of at most a minute.
    interval: 15s
    # A Secret with the keys username and password of a user who has the monitoring tag. Without it,
    # there are no per-queue metrics, and alerts do not name the affected queue.
    secretName: ""
    # Prometheus uses HTTPS if that listener is on. For a private CA, set for example:
    #   ca: {secret: {name: triagemq-tls, key: ca.crt}}
    # The default serverName is the management service, as in triagemq-http.NAMESPACE.svc.
    tlsConfig: {}
  rules:
    enabled: false

# The nodes need no Kubernetes permissions. Annotations can give them a role in your cloud.
serviceAccount:
  create: true
  # The default is the name of the StatefulSet if "create" is true, and otherwise "default".
  name: ""
  annotations: {}

updateStrategy: {type: RollingUpdate}

probes:
  # A pod is ready after six successful probes, so a rolling update waits 10 s between pods.
  readiness: {periodSeconds: 2, timeoutSeconds: 2, successThreshold: 6, failureThreshold: 3}
  liveness: {periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
  startup: {periodSeconds: 2, failureThreshold: 150}

# These defaults satisfy the "restricted" pod security profile. A node cannot open data that belongs
# to another user, so do not change runAsUser later.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
# The rule of spread.machines is added to your terms.
affinity: {}
priorityClassName: ""
extraArgs: []
# A variable replaces the chart's variable of the same name.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
# Any other field of the pod's spec, such as initContainers or dnsConfig. Maps are merged with those
# of the other values, and lists replace them, but the rules of "spread" are added afterward. For
# containers and volumes, use extraContainers and extraVolumes instead.
podSpec: {}
# Further objects, such as an Ingress. They can contain Helm templates.
extraObjects: []
