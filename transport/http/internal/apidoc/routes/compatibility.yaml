title: Compatibility with RabbitMQ
description: These routes exist so that RabbitMQ's clients and tools keep working.
parameters:
  "{name}": The name of the feature flag.
operations:
  - summary: Get RabbitMQ's version
    routes:
      - GET version getRabbitMQVersion
    responses: {200: string}
    description: Returns `"4.3.0"`.

  - summary: List feature flags
    routes:
      - GET feature-flags listFeatureFlags
    responses: {200: "[]FeatureFlag"}
    description: Lists the flags that RabbitMQ's clients check for, all of which are enabled.

  - summary: List deprecated features
    routes:
      - GET deprecated-features listDeprecatedFeatures
      - GET deprecated-features/used listUsedDeprecatedFeatures
    responses: {200: "[]DeprecatedFeature"}
    description: >-
      Lists the features that RabbitMQ has deprecated and TriageMQ supports. The list of used ones
      is always empty.

  - summary: List plugins, shovels or federation links
    routes:
      - GET extensions listExtensions
      - GET shovels listShovels
      - GET shovels/{vhost} listShovelsInVHost
      - GET federation-links listFederationLinks
      - GET federation-links/{vhost} listFederationLinksInVHost
    responses: {200: "[]Table"}
    description: These lists are always empty.

  - summary: Requests that do nothing
    routes:
      - PUT feature-flags/{name}/enable enableFeatureFlag
      - POST rebalance/queues rebalanceQueues
      - POST vhosts/{vhost}/start/{node} startVHost
    responses: {204: ""}
    description: >-
      These requests succeed without an effect, because all flags are enabled and every node has
      every queue and virtual host.
