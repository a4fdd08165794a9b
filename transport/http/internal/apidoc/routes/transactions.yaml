title: Kafka transactions
description: >-
  A transactional ID belongs to the user who first used it. That user and administrators can see it
  and abort its transaction, and users with the tag `monitoring` can see it. See
  docs/events/kafka-transactions.md.
parameters:
  "{transaction}": The transactional ID, percent-encoded.
operations:
  - summary: List transactional IDs
    routes:
      - GET transactions listTransactions
      - GET transactions/{vhost} listTransactionsInVHost
    responses: {200: "[]Transaction"}
    parameters:
      state: Selects the IDs in this state. Without it, the list has all of them.
    description: >-
      Lists the transactional IDs that you can see. Those with an open transaction come first, from
      the oldest one on, and then the others by virtual host and name.

  - summary: Get a transactional ID
    routes:
      - GET transactions/{vhost}/{transaction} getTransaction
    responses: {200: Transaction}
    description: Returns a transactional ID with the partitions and offsets of its open transaction.

  - summary: Abort a transaction
    routes:
      - POST transactions/{vhost}/{transaction}/abort abortTransaction
    responses: {204: ""}
    parameters:
      started_at: >-
        The field `started_at` of the transaction that you have seen. It keeps the request from
        aborting a later one.
    description: >-
      Aborts the open transaction, as its timeout would. Readers of committed records skip its
      records, its offsets are not stored, and its producer gets an error. The status is 409 if no
      transaction is open, or if the open one began at another time than `started_at`.

  - summary: Delete a transactional ID
    routes:
      - DELETE transactions/{vhost}/{transaction} deleteTransactionalID
    responses: {204: ""}
    description: >-
      Aborts the open transaction, if there is one, and removes the ID. Its producer must start
      again, and any user can then take the ID.
