title: Virtual hosts and quotas
description: >-
  The quotas `max-bytes`, `max-messages`, `max-publish-rate` and `max-metadata-bytes` are limits of
  a virtual host, like RabbitMQ's `max-connections` and `max-queues`. See docs/operations/quotas.md.
parameters:
  "{limit}": The name of the limit or quota.
operations:
  - summary: List virtual hosts
    routes:
      - GET vhosts listVHosts
    responses: {200: "[]VHost"}
    description: >-
      Lists the virtual hosts in which you have permissions, or all with the monitoring role.

  - summary: Get a virtual host
    routes:
      - GET vhosts/{vhost} getVHost
    responses: {200: VHost}
    description: Returns a virtual host with its totals and its usage.

  - summary: Create or update a virtual host
    routes:
      - PUT vhosts/{vhost} putVHost
    body: VHostUpdate
    responses: {201: "", 204: ""}
    description: >-
      The user who creates a virtual host gets all permissions in it. An update does not change its
      retry defaults.

  - summary: Delete a virtual host
    routes:
      - DELETE vhosts/{vhost} deleteVHost
    responses: {204: ""}
    description: Deletes a virtual host with everything in it.

  - summary: Get the lock of a virtual host
    routes:
      - GET vhosts/{vhost}/lock getVHostLock
    responses: {200: VHostLock}
    description: Says whether the virtual host is locked, and what locking it would close and delete.

  - summary: Lock a virtual host
    routes:
      - PUT vhosts/{vhost}/lock lockVHost
    responses: {204: ""}
    parameters:
      accept_loss: Locks even if that deletes messages. Without it, such a request is refused with the status 400.
    description: >-
      Closes the connections of the virtual host, and refuses its clients and all changes other than
      those to permissions and access keys. You can still read and delete it. See
      docs/operations/several-clusters.md.

  - summary: Unlock a virtual host
    routes:
      - DELETE vhosts/{vhost}/lock unlockVHost
    responses: {204: ""}
    description: Lets clients use the virtual host again. It does nothing if there is no lock.

  - summary: List limits and quotas
    routes:
      - GET vhost-limits listVHostLimits
      - GET vhost-limits/{vhost} listLimitsOfVHost
    responses: {200: "[]VHostLimits"}
    description: Lists the virtual hosts that have limits or quotas, with their values.

  - summary: Get a limit or quota
    routes:
      - GET vhost-limits/{vhost}/{limit} getVHostLimit
    responses: {200: VHostLimit}
    description: The status is 404 if the limit is not set.

  - summary: Set a limit or quota
    routes:
      - PUT vhost-limits/{vhost}/{limit} putVHostLimit
    body: LimitUpdate
    responses: {204: "", 200: JobRecordsPreview}
    description: >-
      Only `max-bytes` has a dry run, which says what the quota would do to the existing job
      records.

  - summary: Remove a limit or quota
    routes:
      - DELETE vhost-limits/{vhost}/{limit} deleteVHostLimit
    responses: {204: ""}
    description: >-
      A name that resembles a known limit, such as `max-byte`, is an error. Other unknown names are
      ignored, as in RabbitMQ.

  - summary: List the usage of quotas
    routes:
      - GET vhost-usage listVHostUsage
    responses: {200: "[]VHostUsage"}
    description: Returns the usage of all virtual hosts that you may see.

  - summary: Get the usage of quotas
    routes:
      - GET vhost-usage/{vhost} getVHostUsage
    responses: {200: VHostUsage}
    description: Returns the usage of one virtual host.

  - summary: List default quotas
    routes:
      - GET default-quotas listDefaultQuotas
    responses: {200: "[]DefaultQuota"}
    description: Lists the quotas that new virtual hosts start with.

  - summary: Set a default quota
    routes:
      - PUT default-quotas/{limit} putDefaultQuota
    body: LimitUpdate
    responses: {204: ""}
    description: Sets a quota for the virtual hosts that are created from now on.

  - summary: Remove a default quota
    routes:
      - DELETE default-quotas/{limit} deleteDefaultQuota
    responses: {204: ""}
    description: Existing virtual hosts keep their quotas.

  - summary: List retry defaults
    routes:
      - GET vhost-defaults listRetryDefaults
    responses: {200: "[]RetryDefaults"}
    description: Lists the virtual hosts that have retry defaults.

  - summary: Get the retry defaults
    routes:
      - GET vhost-defaults/{vhost} getRetryDefaults
    responses: {200: RetryDefaults}
    description: Returns the retry defaults of a virtual host. See docs/jobs/retries.md.

  - summary: Set the retry defaults
    routes:
      - PUT vhost-defaults/{vhost} putRetryDefaults
    body: RetryDefaultsUpdate
    responses: {204: "", 200: SettingsPreview}
    description: >-
      Replaces all retry defaults of a virtual host. A dry run says which jobs the change would put
      at risk.

  - summary: Remove the retry defaults
    routes:
      - DELETE vhost-defaults/{vhost} deleteRetryDefaults
    responses: {204: "", 200: SettingsPreview}
    description: Removes all retry defaults of a virtual host.
