title: Jobs
description: >-
  These routes enqueue jobs, find them and read their records. A search covers only the queues that
  you may read. Without a virtual host in the path, it covers every virtual host in which you have
  permissions. See docs/jobs/find.md.
parameters:
  queue: Selects the jobs of one queue.
  type: Selects the jobs of one type.
  "{record}": The `record` of a finished job.
operations:
  - summary: Enqueue jobs
    routes:
      - POST jobs/{vhost} enqueueJobs
    body: NewJob|[]NewJob
    headers:
      Idempotency-Key: Makes a repetition of the request harmless. It has 1 to 255 bytes.
    responses: {200: "EnqueuedJob|[]EnqueuedJob", 201: "EnqueuedJob|[]EnqueuedJob"}
    errors:
      403: The user may not publish to the queue, or another website has sent the request.
      404: The queue does not exist.
      413: The request or a job is too large.
      422: The idempotency key has been used for another job.
      429: A queue is full, a quota is reached, or too many logins have failed.
      503: The job was not stored, unless the error is `outcome_unknown`.
    description: >-
      Stores a job, or an array of up to 1,000 jobs. It needs the write permission on each queue or
      on `amq.default`. The status is 200 if no job is new. If an array fails in part,
      the error has the field `jobs`. The request's `traceparent`, `tracestate` and `baggage` become
      headers of its jobs. See docs/jobs/enqueue.md.

  - summary: Get the status of a job
    routes:
      - GET jobs/{vhost}/status getJobStatus
    responses: {200: JobStatus}
    errors:
      403: The user may not read the queue.
      404: The queue or the job does not exist.
    required: [queue, id]
    parameters:
      queue: The job's queue.
      id: The job's ID.
      wait: How long to wait for the job's end, such as `10s`. The maximum is `60s`.
    description: >-
      Returns the state, progress, error and result of one job. It needs the read permission on the
      queue. If the wait ends first, the response has the job's current state. See
      docs/jobs/status.md.

  - summary: Find a job by its ID
    routes:
      - GET jobs findJobs
      - GET jobs/{vhost} findJobsInVHost
    responses: {200: JobSearch}
    required: [id]
    parameters:
      id: A message ID, a correlation ID, an SQS message ID or a Celery task ID.
    description: >-
      Returns at most 100 jobs that have this ID, in the order in which they entered their queues.

  - summary: List running, retrying or scheduled jobs
    routes:
      - GET jobs/{vhost}/queued listQueuedJobs
    responses: {200: JobSearch}
    parameters:
      state: The state of the jobs. `unacked` is the same as `running`.
      limit: The maximum number of jobs to return. If there are more, `gaps` includes `too_many`.
    description: >-
      Returns the jobs of all queues, sorted by start time or due time. This list may omit a job's
      earlier attempts.

  - summary: List finished jobs
    routes:
      - GET jobs/{vhost}/finished listFinishedJobs
    responses: {200: JobSearch}
    parameters:
      failed: Selects only the jobs that have failed.
      limit: The maximum number of jobs to return.
    description: Returns the newest finished jobs. This list may omit a job's earlier attempts.

  - summary: Cancel a job
    routes:
      - POST jobs/{vhost}/cancel cancelJob
    responses: {200: JobCancellation}
    required: [id]
    parameters:
      id: An ID of the job.
    description: >-
      Cancels all waiting jobs, running jobs and dead letters that have the ID. The status is 404 if
      there is no such job. If the request fails after it has canceled some jobs, the error has the
      field `canceled`. See docs/jobs/cancel.md.

  - summary: Report the progress of a job
    routes:
      - POST jobs/{vhost}/progress reportJobProgress
    responses: {204: ""}
    errors:
      410: The job has been canceled.
    required: [id, queue]
    parameters:
      id: An ID of the job.
      queue: The job's queue.
      progress: Text that a search shows as the job's `progress`.
    description: >-
      Renews a running job and stores its progress. The status is 404 if the job is not running.
      Progress reports are not recorded in the audit log. See docs/jobs/progress.md.

  - summary: Get the message of a finished job
    routes:
      - GET jobs/{vhost}/finished/{record} getFinishedJobMessage
    responses: {200: KeptMessage}
    description: Returns the job's message, if its job record has kept it.

  - summary: Run a finished job again
    routes:
      - POST jobs/{vhost}/finished/{record}/run-again runJobAgain
    responses: {200: RunAgainResult}
    description: >-
      Publishes the kept message to the job's queue again. It needs write permission for
      `amq.default`.

  - summary: Read the events of jobs
    routes:
      - GET jobs/{vhost}/events listJobEvents
    responses: {200: JobEventPage}
    parameters:
      from: The value of `next` in the previous response.
      limit: The maximum number of events to return.
    description: Returns the events from which job records are built, oldest first.

  - summary: List the statistics of job types
    routes:
      - GET job-types listJobTypes
      - GET job-types/{vhost} listJobTypesInVHost
    responses: {200: "[]JobType"}
    description: >-
      Returns the attempts, failures and run times of the last hour for each queue and type.

  - summary: List the settings for job records
    routes:
      - GET job-records listJobRecordSettings
    responses: {200: "[]JobRecords"}
    description: Returns the settings and the usage of every virtual host that you may see.

  - summary: Get the settings for job records
    routes:
      - GET job-records/{vhost} getJobRecordSettings
    responses: {200: JobRecords}
    description: Returns how long the virtual host keeps finished jobs, and how much it keeps.

  - summary: Set how long finished jobs are kept
    routes:
      - PUT job-records/{vhost} putJobRecordSettings
    body: JobRecordsUpdate
    responses: {204: "", 200: JobRecordsPreview}
    parameters:
      shorten_existing: >-
        Limits the existing records to the longest period that the virtual host or a policy then
        sets.
    description: >-
      Replaces the settings. Existing job records keep their period. A dry run says what the change
      would do to them.

  - summary: Delete all job records
    routes:
      - DELETE job-records/{vhost} deleteJobRecords
    responses: {204: ""}
    description: Deletes the job records of the virtual host, and leaves its settings.
