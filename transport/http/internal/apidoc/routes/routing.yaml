title: Exchanges and bindings
description: >-
  Exchanges route messages to the queues that are bound to them. See docs/jobs/pub-sub.md.
parameters:
  "{source}": The exchange from which messages are routed.
  "{kind}": >-
    `q` if the destination is a queue, and `e` if it is an exchange.
  "{destination}": The name of the destination.
  "{properties}": The binding's `properties_key`.
operations:
  - summary: List exchanges
    routes:
      - GET exchanges listExchanges
      - GET exchanges/{vhost} listExchangesInVHost
    responses: {200: "[]Exchange"}
    description: Lists the exchanges, including the built-in ones.

  - summary: Get an exchange
    routes:
      - GET exchanges/{vhost}/{exchange} getExchange
    responses: {200: Exchange}
    description: Returns one exchange.

  - summary: Declare an exchange
    routes:
      - PUT exchanges/{vhost}/{exchange} putExchange
    body: ExchangeDeclaration
    responses: {201: "", 204: ""}
    description: Creates an exchange, unless it exists with the same settings.

  - summary: Delete an exchange
    routes:
      - DELETE exchanges/{vhost}/{exchange} deleteExchange
    responses: {204: ""}
    parameters:
      if-unused: Refuses the request if the exchange has bindings.
    description: Deletes an exchange with its bindings.

  - summary: List bindings
    routes:
      - GET bindings listBindings
      - GET bindings/{vhost} listBindingsInVHost
      - GET queues/{vhost}/{queue}/bindings listQueueBindings
      - GET exchanges/{vhost}/{exchange}/bindings/source listBindingsFromExchange
      - GET exchanges/{vhost}/{exchange}/bindings/destination listBindingsToExchange
      - GET bindings/{vhost}/e/{source}/{kind}/{destination} listBindingsBetween
    responses: {200: "[]Binding"}
    description: >-
      Lists the bindings that the path selects, including each queue's binding to the default
      exchange.

  - summary: Create a binding
    routes:
      - POST bindings/{vhost}/e/{source}/{kind}/{destination} createBinding
    body: BindingDeclaration
    responses: {201: ""}
    description: >-
      Binds a queue or an exchange. The `Location` header ends with the binding's `properties_key`.

  - summary: Get a binding
    routes:
      - GET bindings/{vhost}/e/{source}/{kind}/{destination}/{properties} getBinding
    responses: {200: Binding}
    description: Returns one binding.

  - summary: Delete a binding
    routes:
      - DELETE bindings/{vhost}/e/{source}/{kind}/{destination}/{properties} deleteBinding
    responses: {204: ""}
    description: Removes one binding.
