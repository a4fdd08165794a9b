title: Batches
description: >-
  You can see a batch if you created it, are an administrator, or may read the queue of its
  completion job or of its first member. For any other batch, the status is 404. A cancellation or a
  replay runs for at most 90 seconds, and stops if the client disconnects. If it fails after it has
  changed some members, the error has the field `canceled`, or the fields `replayed` and `move`.
  Repeat the request to continue. See docs/jobs/batches.md.
parameters:
  "{batch}": The name of the batch, percent-encoded, so that `import/17` becomes `import%2F17`.
  limit: The most items to return.
operations:
  - summary: List batches
    routes:
      - GET batches/{vhost} listBatches
    responses: {200: BatchList}
    parameters:
      state: Selects the batches in this state. `active` means open or sealed.
    description: Lists the batches that you can see.

  - summary: Get a batch
    routes:
      - GET batches/{vhost}/{batch} getBatch
    responses: {200: Batch}
    description: >-
      The cost does not depend on the size of the batch, so an application can poll it. Every node
      knows a batch once its first publish has been confirmed. A node that cannot tell whether a
      batch exists responds with 503.

  - summary: Find the pending members of a batch
    routes:
      - GET batches/{vhost}/{batch}/pending listPendingBatchMembers
    responses: {200: PendingMembers}
    description: >-
      Counts the batch's pending members in each queue that you may read. The cost grows with the
      backlog, so do not poll it.

  - summary: List the failed members of a batch
    routes:
      - GET batches/{vhost}/{batch}/failed listFailedBatchMembers
    responses: {200: FailedMembers}
    description: Lists the batch's dead letters in the queues that you may read.

  - summary: Cancel a batch
    routes:
      - POST batches/{vhost}/{batch}/cancel cancelBatch
    responses: {200: BatchCancellation}
    description: >-
      Cancels the pending members in the queues that you may read, whether they are waiting or
      running, and those of inner batches. If you may read the queue of the batch's first member,
      later members are canceled too. The dead letters and the completion job stay in place. A
      running member stays pending until its attempt ends. It counts as succeeded if its worker
      acknowledges it before learning of the cancellation.

      When no member is pending, the completion job runs with the outcome `incomplete`, unless it
      awaits a replay. An inner batch ends as `abandoned`.

  - summary: Replay the dead letters of a batch
    routes:
      - POST batches/{vhost}/{batch}/replay replayBatch
    responses: {200: BatchReplay}
    parameters:
      name: The name of the move under which the replay can be undone.
    description: >-
      Replays the batch's dead letters in the queues that you may read. In an active batch, replayed
      members become pending again. If the batch has ended, they still run again, but the counts do
      not change and the completion job does not run again.
