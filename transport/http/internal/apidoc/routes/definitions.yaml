title: Definitions and backups
description: >-
  Definitions describe users, virtual hosts, queues and the other objects with their settings. They
  contain no messages, offsets, consumer groups or job records. A backup has the messages too. See
  docs/reference/http-api.md and docs/operations/backup.md.
operations:
  - summary: Export definitions
    routes:
      - GET definitions exportDefinitions
      - GET definitions/{vhost} exportVHostDefinitions
    responses: {200: Definitions}
    description: >-
      Exports the cluster or one virtual host. RabbitMQ can import the result, except for passwords
      that were set in TriageMQ.

  - summary: Import definitions
    routes:
      - POST definitions importDefinitions
      - POST definitions/{vhost} importVHostDefinitions
    body: Definitions
    responses: {204: "", 200: ImportReport}
    parameters:
      report: Makes a successful import answer 200 with a report.
    description: >-
      Imports the definitions of TriageMQ or of any RabbitMQ version. If some entries are refused,
      the others are still imported, and the response has status 400, the refused entries and the
      report.

      The import saves settings in an order that drops no waiting message that both the old and the
      new definitions keep. A policy that matches an existing queue takes effect after the bindings
      are in place. If every order of the policies would drop such messages, they are refused.

      If a queue's overrides of `max-length`, `max-length-bytes` or `overflow` change, the import
      lifts the queue's length limits and turns off `drop-head` until the policies are in place. It
      lifts the retention of a topic in the same way. If such an import is interrupted, run it again
      to restore these settings.

      An import sets the `max-metadata-bytes` of an entry in `vhost_quotas` last, so that the export
      of a virtual host that is above this quota can be imported again. During the import, the quota
      is the previous value or the value in the file, whichever is higher. A virtual host that the
      import creates has no such quota until the end. If an import stops halfway, repeat it, because
      it has not set these quotas.

  - summary: Check definitions
    routes:
      - POST definitions-check checkDefinitions
      - POST definitions-check/{vhost} checkVHostDefinitions
    body: Definitions
    responses: {200: ImportPlan}
    description: >-
      Reports what an import would do. It changes nothing, and is not recorded in the audit log. The
      status is 200 even if entries would be refused.

      The node runs the real import on a temporary copy of the cluster's definitions, so the check
      applies the same rules, permissions and limits, and each entry is checked as if the earlier
      ones had been imported. The copy has no messages, and only the queues that can affect the
      result. It has no consumers, groups, offsets, producers or deduplication IDs either, so the
      check can pass although the real import would exceed `max-metadata-bytes`. The copy needs
      about 2 KiB for each queue and 1 KiB for each binding. The status is 503 if the copy exceeds
      both 16 MiB and the node's free memory below its watermark.

  - summary: Download a backup
    routes:
      - GET backup downloadBackup
    responses: {200: "application/octet-stream"}
    parameters:
      allow_stale: >-
        Accepts a backup that may lack confirmed messages. Without it, a node that has no leader
        answers 503 with the error `may_be_stale`.
    description: >-
      Streams a backup of the whole cluster. It can take any time, as long as the client keeps
      reading.

  - summary: Get the status of scheduled backups
    routes:
      - GET backups getBackupStatus
    responses: {200: Backups}
    description: >-
      Returns the schedule, the last success and the last failure. The node asks all others, so
      every node gives the same answer.
