title: Messages
description: >-
  These routes publish, browse, move and edit messages. A message must match all the filters that
  you give. The API calls a replay, a move, a deletion and a hurry *moves*. See docs/jobs/manage.md
  for the operations, and docs/reference/jobs.md for the permissions that they need.
parameters:
  "{id}": The `id` of the message in its queue.
  "{name}": The name of the move.
  state: >-
    Selects messages that are `ready`, `delayed` or `unacked` in their queue, or that are
    `retrying`, `scheduled`, `dead` or `postponed` jobs.
  bound_for: Selects retrying or scheduled messages that will go to this queue, which must exist.
  header: Selects messages that have this header, given as `NAME=VALUE`. You can give up to 32.
  body: Selects messages that contain this text in their body.
  id: Selects the message with this ID. You can give up to 200.
  message_id: Selects messages with exactly this message ID.
  correlation_id: Selects messages with exactly this correlation ID.
  routing_key: Selects messages with exactly this routing key.
  priority: Selects messages with exactly this priority.
  key: Selects messages with this key, which may be empty. The queue must have keys.
  min_age: Selects messages that are at least this many seconds old.
  max_age: Selects messages that are at most this many seconds old.
  since: Selects messages that arrived after a time such as `2026-12-24T12:00:00Z`.
  until: Selects messages that arrived before this time.
  failures: Selects messages that have failed at least this many times in this queue.
  died_in: Selects dead letters that failed in this queue.
  reason: >-
    Selects dead letters with this reason: `rejected`, `delivery_limit`, `expired` or `maxlen`.
  failure: >-
    Selects dead letters whose consumer's error message contains this text, where `#` matches any
    number.
  failure_is: Selects the dead letters of the group with this `failure`.
  up_to: >-
    Selects messages that arrived up to this log position, as the response to a move gives it.
  after: The value of `next` in the previous response.
  limit: The most messages to move. By default there is no limit.
  name: >-
    The name of the move. If you give a background move a name, you can repeat the request without
    starting a second move.
  background: >-
    Lets the cluster carry out the move by itself, even if your client or the node that you asked
    stops. The response has status 202 and describes the move.
  rate: The most messages per second of a background move.
  set_header: >-
    Sets a header, given as `NAME=VALUE`, in a `replay` or `move`. It can be repeated, and needs
    `background=true` or `dry_run=true`. The dry run does not count the messages that will be
    skipped because of topic permissions or the size of their headers.
  remove_header: Removes the header of this name, under the same conditions as `set_header`.
  to: The queue that gets the messages. A `move` needs it, and the other moves reject it.
  forever: Makes a `delete` permanent.
operations:
  - summary: Publish a message
    routes:
      - POST exchanges/{vhost}/{exchange}/publish publish
    body: Publication
    responses: {200: PublishResult}
    description: >-
      Publishes one message, and responds once it has been confirmed. Repeating a publish can create
      a duplicate. See docs/jobs/enqueue.md.

  - summary: Publish to an SNS topic
    routes:
      - POST exchanges/{vhost}/{exchange}/sns-publish publishToSNSTopic
    body: SNSMessage
    responses: {200: SNSResult}
    description: >-
      Publishes as the SNS action `Publish` does, with the same filters, envelope and limits. An SNS
      topic is an exchange that has the field `arn`. The request needs the write permission on the
      topic, and works on a node without an SQS port.

  - summary: Take messages from a queue
    routes:
      - POST queues/{vhost}/{queue}/get getMessages
    body: GetRequest
    responses: {200: "[]FetchedMessage"}
    description: >-
      Takes messages out of the queue, which counts as a delivery even if it requeues them. It can
      return fewer messages than `count` if they are large, or after 8 seconds.

  - summary: Browse the messages in a queue
    routes:
      - GET queues/{vhost}/{queue}/messages listMessages
    responses: {200: MessagePage}
    parameters:
      limit: The most messages on a page.
      order: The order of the messages. `newest` lists the newest first.
    description: >-
      Shows messages without changing anything. Ready messages come first, by priority and then in
      order of arrival, followed by delayed and then unacked messages.

      The queue keeps working between two requests. A list of several pages can therefore miss or
      repeat a message that changes its state meanwhile.
      With `order=newest`, every message that stays in the queue is listed exactly once.

  - summary: Get a message
    routes:
      - GET queues/{vhost}/{queue}/messages/{id} getMessage
    responses: {200: Message}
    description: Returns one message with its whole body.

  - summary: Download the body of a message
    routes:
      - GET queues/{vhost}/{queue}/messages/{id}/body getMessageBody
    responses: {200: "application/octet-stream"}
    description: Returns only the body.

  - summary: List groups of dead letters
    routes:
      - GET dead-letters listDeadLetters
      - GET dead-letters/{vhost} listDeadLettersInVHost
    responses: {200: DeadLetters}
    parameters:
      queue: Looks only at the dead letters that this queue holds.
    description: >-
      Groups dead letters by queue, reason and error message. See docs/jobs/dead-letters.md.

  - summary: Replay dead letters
    routes:
      - POST queues/{vhost}/{queue}/messages/replay replayMessages
    responses: {200: MoveResult, 202: Move}
    description: >-
      Returns dead letters to the queue where they failed. Add `state=dead` to leave out jobs that
      were dead-lettered only to delay or retry them.

      As in every move, all parameters go in the query, and a body with fields is rejected. A dry
      run only counts the messages. If you get no response, you can safely repeat the request, which
      moves the messages that are left.

  - summary: Move messages to another queue
    routes:
      - POST queues/{vhost}/{queue}/messages/move moveMessages
    responses: {200: MoveResult, 202: Move}
    required: [to]
    description: Moves the messages that match to the queue named by `to`.

  - summary: Delete messages
    routes:
      - POST queues/{vhost}/{queue}/messages/delete deleteMessages
    responses: {200: MoveResult, 202: Move}
    description: >-
      Deletes the messages that match. That can be undone for ten minutes, unless you add
      `forever=true`.

  - summary: Run waiting messages now
    routes:
      - POST queues/{vhost}/{queue}/messages/hurry hurryMessages
    responses: {200: MoveResult, 202: Move}
    description: >-
      Ends the wait of retrying and scheduled messages, also in a delay queue. It skips a waiting
      message that has expired.

  - summary: Edit a message
    routes:
      - POST queues/{vhost}/{queue}/messages/{id}/replay replayEditedMessage
    body: MessageEdit
    responses: {200: EditResult}
    parameters:
      to: The queue that gets the copy.
      name: The name under which the edit can be undone.
    description: >-
      Sends an edited copy of a message to the queue where it failed, or to the queue named by `to`.
      There is one exception: if you omit `to` for a job in an ordered queue that is not a dead
      letter, the copy stays in that queue and keeps the original's place.

      The original is kept in the queue `triagemq.deleted` for ten minutes. To restore it and remove
      the copy, undo the move with the `name` from the response. The list of moves has the edit with
      `"way": "edit"`. A node handles one edit at a time, and answers 503 to an edit that has waited
      for ten seconds.

  - summary: Release a stuck consumer
    routes:
      - POST queues/{vhost}/{queue}/messages/release releaseConsumer
    responses: {200: Release}
    required: [consumer]
    parameters:
      consumer: The consumer's tag.
      channel: The name of its channel, if several consumers have that tag.
    description: Cancels a consumer and requeues its unacked messages.

  - summary: List moves
    routes:
      - GET moves/{vhost} listMoves
    responses: {200: "[]Move"}
    description: Lists the last day's background moves and edits from queues that you may read.

  - summary: Get a move
    routes:
      - GET moves/{vhost}/{name} getMove
    responses: {200: Move}
    description: Returns the progress of a background move.

  - summary: Cancel a move
    routes:
      - DELETE moves/{vhost}/{name} cancelMove
    responses: {200: Move}
    description: >-
      Stops a background move. If another user started the move or undo, you need the permissions
      that it would take to start it yourself.

  - summary: Undo a move
    routes:
      - POST moves/{vhost}/{name}/undo undoMove
    responses: {200: MoveResult, 202: Move}
    description: >-
      Moves back the messages that are still in a queue, and says in `outcome` what has become of
      the others. It uses `next` in the same way as a move. If there is nothing that you may undo
      under that name, `moved` is 0.
