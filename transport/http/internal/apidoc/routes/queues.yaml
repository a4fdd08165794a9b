title: Queues
description: >-
  A stream is declared, listed, bound and deleted through these routes too. Getting, purging,
  pausing, moving and the other operations that need a queue reject a stream with 400.
parameters:
  disable_stats: Omits the counts, ages and rates.
  enable_queue_totals: With `disable_stats`, keeps the three counts of messages.
  lengths_age: >-
    Adds samples to the counts of messages. The value is ignored, and the only sample is the current
    one.
operations:
  - summary: List queues
    routes:
      - GET queues listQueues
      - GET queues/{vhost} listQueuesInVHost
    responses: {200: "[]Queue"}
    parameters:
      sort: >-
        The field to sort by. `sort=trouble&sort_reverse=true` starts with the queues that have a
        critical finding, and then those with a warning other than `dead_letters`. Each of these
        groups, and the rest, is sorted in this order: refused publishes, failing or retrying jobs,
        stuck consumers, a growing backlog, a pause, and no consumers. Dead-letter queues and delay
        queues come last.
      late: >-
        Selects the queues in which a ready message has waited at least this many seconds, or that
        have been `stuck` that long. A delay queue matches only if its first message is overdue by
        that much.
      failing: Selects the queues that have retrying jobs, or whose `backlog` is `failing`.
      stream: With `true`, selects only streams. With `false`, leaves them out.
      backlog: >-
        Selects the queues with this `backlog`. Repeat the parameter to accept several values.
    description: Returns the queues and streams that match all filters.

  - summary: Get a queue
    routes:
      - GET queues/{vhost}/{queue} getQueue
    responses: {200: Queue}
    description: >-
      Returns a queue or a stream, with its consumers and the settings that are in effect.

  - summary: Declare a queue
    routes:
      - PUT queues/{vhost}/{queue} putQueue
    body: QueueDeclaration
    responses: {201: "", 204: ""}
    description: Creates a queue or a stream, unless it exists with the same settings.

  - summary: Delete a queue
    routes:
      - DELETE queues/{vhost}/{queue} deleteQueue
    responses: {204: ""}
    parameters:
      if-empty: Refuses the request if the queue has messages.
      if-unused: Refuses the request if the queue has consumers.
    description: >-
      Deletes a queue with all its messages. It rejects message filters and `limit`, in the query or
      in the body.

  - summary: Purge a queue
    routes:
      - DELETE queues/{vhost}/{queue}/contents purgeQueue
    responses: {204: ""}
    description: >-
      Deletes the waiting messages permanently. It rejects message filters and `limit`, in the query
      or in the body.

  - summary: Pause or resume a queue
    routes:
      - POST queues/{vhost}/{queue}/actions actOnQueue
    body: QueueAction
    responses: {204: ""}
    description: A paused queue accepts messages, but delivers none.

  - summary: Change the settings of a queue
    routes:
      - POST queues/{vhost}/{queue}/overrides overrideQueueSettings
    body: OverridesUpdate
    responses: {204: "", 200: OverridesPreview}
    description: >-
      Sets overrides for one queue or stream. The other overrides stay as they are. If a key or a
      value is invalid, nothing changes. You cannot override the settings of job records, or the
      RabbitMQ policy keys that have no effect in TriageMQ, such as `ha-mode`. A queue's overrides
      can take at most 64 KiB. A dry run does not check permissions on the queue. See
      docs/jobs/queue-settings.md.

      An override of `delayed-retry-min` turns the back-off on if its value is greater than 0, and
      off if its value is 0. This does not apply if `delayed-retry-type` is overridden too.

  - summary: List the keys of a queue
    routes:
      - GET queues/{vhost}/{queue}/keys listQueueKeys
    responses: {200: Keys}
    parameters:
      sort: The keys with the most messages in this state come first.
      limit: The number of keys to return.
      key: >-
        Returns only this key, if it has messages. An empty value selects the empty key, which all
        messages without a key share.
    description: >-
      Lists the busiest keys, and says why each one waits. Keys come from the contents of messages,
      so you need read permission on the queue. The ranking examines every key in short steps, so it
      takes longer with many keys but does not hold up deliveries.

  - summary: Count the messages of each priority
    routes:
      - GET queues/{vhost}/{queue}/priorities listQueuePriorities
    responses: {200: Priorities}
    description: Counts the ready messages of each priority.

  - summary: Get the history of a queue or of all queues
    routes:
      - GET history getHistory
      - GET history/{vhost} getVHostHistory
      - GET history/{vhost}/{queue} getQueueHistory
    responses: {200: History}
    description: >-
      Returns the recent history of a queue, the totals of a virtual host, or the totals of all
      virtual hosts that you may see. If you may see only some virtual hosts, their peaks are added
      up. Each node keeps its own history in memory, and has its first point about 10 s after it
      starts. A queue's history is deleted with the queue.

      The history uses at most 24 MiB for queues and the lag of streams, and 4 MiB for virtual
      hosts. That is enough for a whole day of history for about 900 queues that change all the
      time, or for 50,000 queues with an unchanging backlog. A queue that has been empty and idle
      for a day uses no memory. At the limit, the queues with the most points lose their oldest
      ones, and if that is not enough, further queues are not recorded. The 32 queues whose history
      was requested most recently lose no further points. The same rules apply to virtual hosts.
      Totals always include every queue, and the history of the cluster is never shortened.
