# What all routes have in common. Each group has a file of its own in routes/.
description: >-
  TriageMQ implements RabbitMQ's HTTP management API, and adds routes for jobs, findings, streams and
  its cluster. Every node answers for the whole cluster. Percent-encode the names in a path. A
  response to a request with `columns` has only those fields, even if others are required. Later
  versions may add fields. The page docs/reference/http-api.md of the manual, which every node serves
  at /docs/, describes the conventions and limits.
groups: [jobs, findings, queues, messages, batches, schedules, streams, feeds, transactions,
  routing, clients, policies, vhosts, users, sessions, definitions, cluster, standby, health,
  compatibility]

# The keys are the names of the role checks in package http.
roles:
  "": no login
  allowAnyUser: any user
  requireManagement: management
  requireMonitor: monitoring
  requireAdmin: administrator
  requireAdminAndVHost: administrator
  requirePolicymaker: policymaker
  requireSelfOrAdmin: administrator, or management for your own user
  requireStoredSelfOrAdmin: administrator, or management for your own stored user
  requireSelfOrMonitor: monitoring, or management for your own user
  requireKeyCreator: administrator, or management for your own stored user in your virtual hosts
  requireVHostVisible: monitoring, or management with permissions in the virtual host
  requireVHostPermissions: any user with permissions in the virtual host, even without a tag
  requireVHostAccess: management with permissions in the virtual host

statuses:
  200: The result.
  201: The object was created.
  202: The move runs in the background.
  204: The request was carried out.
  303: The browser continues at the `Location`.
  304: The document has not changed.
  400: The request is invalid, or the broker has refused it.
  401: The login has failed, or the user lacks a role or a permission.
  403: A browser has sent the request on behalf of another website.
  404: An object does not exist.
  409: The state of an object, or an unfinished upgrade, does not allow the request.
  415: The content type is not `application/json`.
  429: A quota is reached, or too many logins have failed. The response may have `Retry-After`.
  503: >-
    The node is busy, has no quorum or is not active, or a health check has failed. The outcome of a
    change may be unknown.
  504: The change may have been made.

parameters:
  "{vhost}": The name of the virtual host. The default one, `/`, is `%2F` in a path.
  "{queue}": The name of the queue.
  "{exchange}": The name of the exchange. The default exchange is `amq.default`.
  "{user}": The name of the user.
  "{node}": The name of the node, with or without the prefix `rabbit@`.
  columns: The fields to return, separated by commas. A dot selects a nested field.
  sort: The field to sort by.
  sort_reverse: Sorts in descending order.
  page: The number of a page, starting at 1. With it, the response is a page instead of a list.
  page_size: The number of items on a page, at most 500.
  name: With `page`, selects the items whose name contains this text, ignoring case.
  use_regex: Makes `name` a regular expression.
  disable_stats: Has no effect on this route.
  dry_run: Checks the request and reports what it would do, without changing anything.
  range: How many seconds of history to return.
  truncate: How many bytes of each body to return.

# The reference page omits the fields of these objects, which are the same as in RabbitMQ.
rabbitmq_objects: [Rate, Sample, MessageStats, MessageCounts, Churn, SampleRetention, Capability,
  ObjectTotals, FeatureFlag, DeprecatedFeature, Application, WebContext, ConnectionSummary,
  UserConnection, QueueName, ChannelSummary, VHostMetadata, Permission, TopicPermission, Rights,
  TopicRights, User, UserNames, UserLimits, Parameter, GlobalParameter, ParameterUpdate, ClusterName,
  UserDefinition, VHostDefinition, ParameterDefinition, PolicyDefinition, BindingDefinition]
