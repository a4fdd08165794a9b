# Alert rules for the scrape jobs in prometheus.yml. They read only jobs whose names start with
# "triagemq", and the name of a job that scrapes per-queue metrics must end in "-queues". Clusters
# are distinguished by their job names, or by a target label named "cluster".
#
# Severity "page" means that messages are blocked or at risk now. Severity "ticket" means that
# someone should investigate today.
groups:
  - name: triagemq
    rules:
      - alert: TriageMQNoLeader
        expr: |
          count by (job, cluster) (up{job=~"triagemq.*", job!~".*-queues"})
          unless on (job, cluster) triagemq_node_leader{job=~"triagemq.*"} == 1
          or absent(up{job=~"triagemq.*", job!~".*-queues"})
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "The cluster has no leader, so messages cannot be published or acknowledged."
          action: "Run 'triagemq cluster status' to see which nodes are missing. Start them or repair the network. Do not restart the nodes that are running."

      - alert: TriageMQNodeDown
        expr: up{job=~"triagemq.*", job!~".*-queues"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Node {{ $labels.instance }} is unreachable. Its clients can use the other nodes as long as a majority is running."
          action: "Restart or replace this node before you restart any other node."

      - alert: TriageMQNotReady
        expr: triagemq_node_ready{job=~"triagemq.*"} == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Node {{ $labels.instance }} is running but is not serving clients."
          action: "Check the node's log and /readyz for the reason. Usually the node cannot reach the other nodes."

      - alert: TriageMQNoReserve
        expr: |
          max by (job, cluster) (
            triagemq_voters{job=~"triagemq.*"} > 1
            and triagemq_voters_reachable{job=~"triagemq.*"} <= floor(triagemq_voters{job=~"triagemq.*"} / 2) + 1
          )
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The cluster is working, but it will lose its quorum if one more node fails."
          action: "Bring the missing node back. If the cluster has only two nodes, add a third."

      - alert: TriageMQPublishersHeld
        expr: |
          rabbitmq_alarms_memory_used_watermark{job=~"triagemq.*"} == 1
          or rabbitmq_alarms_free_disk_space_watermark{job=~"triagemq.*"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Node {{ $labels.instance }} has a memory or disk alarm, so publishers are blocked on all nodes."
          action: "Check for slow or missing consumers. Run 'triagemq cluster status' to see how much memory or disk space is free and how much is needed."

      # Prometheus scrapes the nodes at different moments, so their latest samples differ even if
      # the replicas are equal. A node is therefore compared with the position of the cluster a
      # minute ago, and with its own commit index. The offset must be at least the scrape interval.
      - alert: TriageMQReplicaBehind
        expr: |
          max by (job, cluster) (rabbitmq_raft_last_applied{job=~"triagemq.*"} offset 1m)
            - on (job, cluster) group_right () rabbitmq_raft_last_applied{job=~"triagemq.*"} > 0
          or rabbitmq_raft_commit_index{job=~"triagemq.*"} - rabbitmq_raft_last_applied{job=~"triagemq.*"} > 5000
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.instance }} is at least {{ $value }} Raft log entries behind the other nodes."
          action: "This is normal while a node catches up after downtime. If the number keeps growing, the node's disk or network is too slow."

      - alert: TriageMQCertificateEnds
        expr: triagemq_certificate_expiry_timestamp_seconds{job=~"triagemq.*"} - time() < 14 * 86400
        labels: {severity: ticket}
        annotations:
          summary: "A certificate on node {{ $labels.instance }} ({{ $labels.protocol }}) expires in {{ $value | humanizeDuration }}."
          action: "Replace the certificate files. The node reloads them without a restart."

      - alert: TriageMQQueueMetricsMissing
        expr: up{job=~"triagemq.*-queues"} == 0 and on (cluster, instance) triagemq_node_leader{job=~"triagemq.*"} == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Prometheus cannot scrape per-queue metrics from the leader {{ $labels.instance }}, so the alerts on queues cannot fire."
          action: "Look up the error on the Targets page of Prometheus. The job needs the login of a user with the monitoring tag."

  # Only the leader reports queues. These rules drop the instance label, so that an alert does not
  # start over when the leader changes. Workers that poll with basic.get count as consumers.
  # The age leaves out messages that order or a limit holds back, so those raise no alert.
  - name: triagemq-work
    rules:
      - alert: TriageMQWorkIsLate
        expr: |
          max by (job, cluster, vhost, queue) (
            triagemq_queue_oldest_message_age_seconds{job=~"triagemq.*", queue!~"triagemq[.].*"} > 900
            and (
              rabbitmq_detailed_queue_consumers{job=~"triagemq.*"} > 0
              or rate(rabbitmq_detailed_queue_get_ack_total{job=~"triagemq.*"}[5m]) > 0
            )
            unless triagemq_queue_paused{job=~"triagemq.*"} == 1
          )
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The oldest message in queue {{ $labels.queue }} (virtual host {{ $labels.vhost }}) has been waiting for {{ $value | humanizeDuration }}."
          action: "Check that the queue's consumers are healthy, and start more if they cannot keep up."

      # The ready state leaves out dead letters and the contents of delay queues. If your consumers
      # publish failed messages to a queue themselves, add its name to the exclusion.
      - alert: TriageMQNobodyWorks
        expr: |
          max by (job, cluster, vhost, queue) (
            triagemq_queue_jobs{job=~"triagemq.*", state="ready", queue!~"triagemq[.].*|.*(dead|failed).*"} > 0
            and ignoring (state) rabbitmq_detailed_queue_consumers{job=~"triagemq.*"} == 0
            and ignoring (state) triagemq_queue_oldest_message_age_seconds{job=~"triagemq.*"} > 15
            unless ignoring (state) rate(rabbitmq_detailed_queue_get_ack_total{job=~"triagemq.*"}[5m]) > 0
            unless ignoring (state) triagemq_queue_paused{job=~"triagemq.*"} == 1
          )
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Queue {{ $labels.queue }} (virtual host {{ $labels.vhost }}) has {{ $value }} ready messages and no consumers."
          action: "Start the queue's consumers, or delete the queue if it is no longer needed."

      - alert: TriageMQQueuePaused
        expr: max by (job, cluster, vhost, queue) (triagemq_queue_paused{job=~"triagemq.*"}) == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Queue {{ $labels.queue }} (virtual host {{ $labels.vhost }}) is paused, so its messages are not delivered."
          action: "Run 'triagemq queue resume' when the reason for the pause is gone."

      # A job does not count as retrying during an attempt, so the rule looks back two minutes. A
      # busy queue nearly always has a few retrying jobs, so the rule ignores them while they are
      # fewer than 1% of the jobs that were acknowledged in the last ten minutes.
      - alert: TriageMQJobsKeepRetrying
        expr: |
          max by (job, cluster, vhost, queue) (max_over_time(triagemq_queue_jobs{job=~"triagemq.*", state="retrying"}[2m])) > 0
          unless
          max by (job, cluster, vhost, queue) (max_over_time(triagemq_queue_jobs{job=~"triagemq.*", state="retrying"}[2m]))
            < 0.01 * max by (job, cluster, vhost, queue) (increase(rabbitmq_detailed_queue_messages_acked_total{job=~"triagemq.*"}[10m]))
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Queue {{ $labels.queue }} (virtual host {{ $labels.vhost }}) has {{ $value }} jobs that failed and are waiting to be retried."
          action: "Run 'triagemq doctor' to see the last error. Usually a service that the consumers depend on is down."

      # A retry loop through a TTL queue also dead-letters messages, but leaves no dead jobs.
      - alert: TriageMQJobsFail
        expr: |
          sum by (job, cluster) (
            max by (job, cluster, reason) (increase(triagemq_dead_letters_total{job=~"triagemq.*", reason=~"rejected|delivery_limit"}[15m]))
          ) > 0
          unless on (job, cluster) triagemq_jobs{job=~"triagemq.*", state="dead"} == 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} messages were dead-lettered in the last 15 minutes because they were rejected or exceeded the delivery limit."
          action: "Run 'triagemq dead list', or inspect triagemq.dead and your own dead-letter queues. The x-death and x-failure-reason headers give the cause."

      - alert: TriageMQScheduleFailing
        expr: max by (job, cluster) (triagemq_schedules_failing{job=~"triagemq.*"}) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The last run of {{ $value }} schedules could not publish its message."
          action: "Run 'triagemq schedule list' to see the reason. After you have fixed it, 'triagemq schedule run' publishes the message and clears the alert."

      - alert: TriageMQScheduleOverdue
        expr: max by (job, cluster) (triagemq_schedules_overdue_seconds{job=~"triagemq.*"}) > 60
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A run of a schedule has been due for {{ $value | humanizeDuration }}."
          action: "Schedules wait during a memory or disk alarm. Run 'triagemq cluster status' to check for one."

      # The nodes decide the state of a quota: 1 from 80%, and 2 if it is reached.
      - alert: TriageMQQuotaNearlyUsed
        expr: |
          max by (job, cluster, vhost, quota) (
            triagemq_vhost_quota_used_ratio{job=~"triagemq.*"} and triagemq_vhost_quota_state{job=~"triagemq.*"} >= 1
          )
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Virtual host {{ $labels.vhost }} uses {{ $value | humanizePercentage }} of its quota {{ $labels.quota }}."
          action: "Run 'triagemq vhost quota list'. Reduce the virtual host's backlog or publish rate, or raise the quota."

      - alert: TriageMQQuotaReached
        expr: max by (job, cluster, vhost, quota) (triagemq_vhost_quota_state{job=~"triagemq.*", quota!="max-publish-rate"}) == 2
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Virtual host {{ $labels.vhost }} has reached its quota {{ $labels.quota }}, so its publishes are refused."
          action: "Consume or delete messages, lower the retention of streams, or raise the quota with 'triagemq vhost quota set'."

      - alert: TriageMQMessagesPostponed
        expr: max by (job, cluster) (triagemq_messages_postponed{job=~"triagemq.*"}) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "An alarm or a quota keeps {{ $value }} dead letters or due messages from their destination."
          action: "Run 'triagemq doctor' to see where they are. They move on when the alarm has cleared or the virtual host has room."

      # These two rules compare values instead of using increase(), because a series moves to
      # another node with the leadership.
      - alert: TriageMQStreamConsumerStalled
        expr: |
          max by (job, cluster, vhost, queue, consumer_name) (triagemq_stream_consumer_lag{job=~"triagemq.*"}) > 0
          and
          max by (job, cluster, vhost, queue, consumer_name) (triagemq_stream_consumer_offset{job=~"triagemq.*"})
            == max by (job, cluster, vhost, queue, consumer_name) (triagemq_stream_consumer_offset{job=~"triagemq.*"} offset 5m)
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The consumer name {{ $labels.consumer_name }} of stream {{ $labels.queue }} (virtual host {{ $labels.vhost }}) is {{ $value }} messages behind and is not advancing."
          action: "Start or restart its consumer. If the name is no longer used, delete it on the stream's page in the web UI."

      - alert: TriageMQStreamMessagesMissed
        expr: |
          max by (job, cluster, vhost, queue, consumer_name) (triagemq_stream_consumer_missed_total{job=~"triagemq.*"})
            - min by (job, cluster, vhost, queue, consumer_name) (min_over_time(triagemq_stream_consumer_missed_total{job=~"triagemq.*"}[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "In the last hour, retention removed {{ $value }} messages from stream {{ $labels.queue }} (virtual host {{ $labels.vhost }}) before the consumer name {{ $labels.consumer_name }} had acknowledged them."
          action: "Raise the stream's max-age or max-length-bytes with a policy, or make the consumer faster. The removed messages cannot be read again."
