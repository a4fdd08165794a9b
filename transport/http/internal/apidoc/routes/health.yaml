title: Health checks and metrics
description: >-
  A health check responds with 200 if it passes, and with 503 if it fails. See
  docs/operations/troubleshooting.md.
parameters:
  "{port}": The number of the port.
  "{protocol}": A protocol in the list of listeners, such as `amqp`.
  "{within}": The number of units.
  "{unit}": >-
    `days`, `weeks`, `months` or `years`.
operations:
  - summary: Check that the process is alive
    routes:
      - GET /healthz checkAlive
    responses: {200: HealthCheck}
    description: Responds as long as the process runs. It does not depend on the cluster.

  - summary: Check that the node is ready
    routes:
      - GET /readyz checkReady
    responses: {200: Readiness, 503: Readiness}
    parameters:
      standby: >-
        With `ok`, a standby that keeps up with its leader counts as ready, which suits rolling
        restarts.
    description: >-
      Responds with 503 while the node cannot serve clients, so that a load balancer sends none
      there.

  - summary: Check readiness as RabbitMQ does
    routes:
      - GET health/checks/ready-to-serve-clients checkReadyToServeClients
      - GET healthchecks/node checkNode
      - GET healthchecks/node/{node} checkNamedNode
    responses: {200: HealthCheck, 503: "HealthCheck|Error"}
    description: >-
      Fails if the node that answers cannot serve clients, as on a standby or a fenced node.

  - summary: Check for alarms
    routes:
      - GET health/checks/alarms checkAlarms
      - GET health/checks/local-alarms checkLocalAlarms
    responses: {200: HealthCheck, 503: "HealthCheck|Error"}
    description: >-
      Fails if any node has a memory or disk alarm, or for `local-alarms` if this node has one. The
      check of the cluster ignores the alarms of standbys.

  - summary: Check whether the quorum needs this node
    routes:
      - GET health/checks/node-is-quorum-critical checkQuorumCritical
    responses: {200: HealthCheck, 503: "HealthCheck|Error"}
    description: Fails if the cluster would lose its quorum without this node.

  - summary: Check for a listener
    routes:
      - GET health/checks/port-listener/{port} checkPortListener
      - GET health/checks/protocol-listener/{protocol} checkProtocolListener
    responses: {200: HealthCheck, 503: "HealthCheck|Error"}
    description: Fails unless this node listens on the port or for the protocol.

  - summary: Check the virtual hosts
    routes:
      - GET health/checks/virtual-hosts checkVHosts
    responses: {200: HealthCheck}
    description: Always passes, because virtual hosts run on every node.

  - summary: Check certificates
    routes:
      - GET health/checks/certificate-expiration/{within}/{unit} checkCertificates
    responses: {200: HealthCheck, 503: "HealthCheck|Error"}
    description: Fails if a certificate of any node is unreadable or expires within the period.

  - summary: Check a virtual host with a message
    routes:
      - GET aliveness-test/{vhost} checkAliveness
    responses: {200: HealthCheck}
    description: >-
      Declares a queue, publishes a message and gets it back. It waits during a memory or disk
      alarm, and then fails with 503.

  - summary: Get Prometheus metrics
    routes:
      - GET /metrics getMetrics
      - GET /metrics/detailed getDetailedMetrics
      - GET /metrics/per-object getPerObjectMetrics
    responses: {200: "text/plain"}
    description: >-
      Returns the totals, or the metrics of single objects. See docs/reference/metrics.md.

  - summary: Get the OpenAPI document
    routes:
      - GET openapi.json getOpenAPIDocument
    responses: {200: Table, 304: ""}
    description: Returns the description of this API in OpenAPI 3.0. The response has an `ETag`.
