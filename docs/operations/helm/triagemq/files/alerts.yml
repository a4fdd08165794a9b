# Alert rules for the scrape jobs in prometheus.yml. They read only jobs whose names start with
# "triagemq". The name of a job that scrapes per-queue metrics must end in "-queues", and that of a
# job that scrapes outbox relays in "-outbox". Clusters are distinguished by their job names, or by
# a target label named "cluster".
#
# Severity "page" means that messages are blocked or at risk now. Severity "ticket" means that
# someone should investigate today.
groups:
  # The nodes decide what is wrong, so this group covers every finding, also those of later versions.
  - name: triagemq-findings
    rules:
      # This series has no instance label, so that it continues when the leader changes. If the
      # per-queue job does not deliver the findings of a code, their count takes their place.
      - record: triagemq:findings:current
        expr: |
          max by (job, cluster, code, severity, kind, vhost, name, part) (
            label_replace(triagemq_finding{job=~"triagemq.*"}, "job", "$1", "job", "(.*)-queues")
          )
          or on (job, cluster, code, severity)
          max by (job, cluster, code, severity) (triagemq_findings{job=~"triagemq.*"} > 0)

      # A critical finding must last for one minute, and a warning for five. The rule counts steps of
      # 15 seconds, because a "for" clause would start over if no leader was scraped for a moment.
      - alert: TriageMQFinding
        expr: |
          count_over_time(triagemq:findings:current{severity="critical"}[2m:15s]) >= 4
          or count_over_time(triagemq:findings:current{severity="warning"}[6m:15s]) >= 20
        labels:
          severity: '{{ if eq $labels.severity "critical" }}page{{ else }}ticket{{ end }}'
        annotations:
          summary: >-
            TriageMQ reports {{ $labels.code }}
            {{- with $labels.name }} for {{ $labels.kind }} {{ . }}{{ end }}
            {{- with $labels.part }} ({{ . }}){{ end }}
            {{- if and $labels.vhost (ne $labels.kind "vhost") }} in virtual host {{ $labels.vhost }}{{ end }}.
          action: "Run 'triagemq doctor' or open the web UI to see the evidence and the next step."

  # These rules cover what only Prometheus can see, or what a node may be unable to report.
  - name: triagemq
    rules:
      - alert: TriageMQNoLeader
        expr: |
          count by (job, cluster) (up{job=~"triagemq.*", job!~".*-(queues|outbox)"})
          unless on (job, cluster) triagemq_node_leader{job=~"triagemq.*"} == 1
          unless on (job, cluster) triagemq_standby_last_contact_seconds{job=~"triagemq.*"} < 10
          or absent(up{job=~"triagemq.*", job!~".*-(queues|outbox)"})
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "The cluster has no leader, so messages cannot be published or acknowledged."
          action: "Run 'triagemq cluster status' to see which nodes are missing. Start them or repair the network. Do not restart the nodes that are running."

      # A node that is down reports nothing, so its last known role counts.
      - alert: TriageMQNodeDown
        expr: |
          up{job=~"triagemq.*", job!~".*-(queues|outbox)"} == 0
          unless on (job, cluster, instance) last_over_time(triagemq_node_standby{job=~"triagemq.*"}[7d]) == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Node {{ $labels.instance }} is unreachable. Its clients can use the other nodes as long as a majority is running."
          action: "Restart or replace this node before you restart any other node."

      - alert: TriageMQStandbyDown
        expr: |
          up{job=~"triagemq.*", job!~".*-(queues|outbox)"} == 0
          and on (job, cluster, instance) last_over_time(triagemq_node_standby{job=~"triagemq.*"}[7d]) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The standby {{ $labels.instance }} is unreachable. The active site is not affected."
          action: "Run 'triagemq standby status' to see whether the standby site can still take over."

      - alert: TriageMQTwoActiveSites
        expr: |
          count by (job, cluster) (
            count by (job, cluster, site) (
              triagemq_node_info{job=~"triagemq.*"}
              and on (job, cluster, instance) triagemq_node_ready{job=~"triagemq.*"} == 1
            )
          ) > 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Two sites are serving clients and running schedules, because the old site has not heard of a promotion."
          action: "Restore the link between the sites, or run 'triagemq standby fence' against the old site."

      # Standbys and fenced nodes are never ready. Findings report their problems.
      - alert: TriageMQNotReady
        expr: |
          triagemq_node_ready{job=~"triagemq.*"} == 0
          unless on (job, cluster, instance) triagemq_node_standby{job=~"triagemq.*"} == 1
          unless on (job, cluster, instance) triagemq_node_fenced{job=~"triagemq.*"} == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Node {{ $labels.instance }} is running but is not serving clients."
          action: "Check the node's log and /readyz for the reason. Usually the node cannot reach the other nodes."

      # Prometheus scrapes the nodes at different moments, so their latest samples differ even if
      # the replicas are equal. A node is therefore compared with the position of the cluster a
      # minute ago, and with its own commit index. The offset must be at least the scrape interval.
      - alert: TriageMQReplicaBehind
        expr: |
          (
            max by (job, cluster) (
              rabbitmq_raft_last_applied{job=~"triagemq.*"} offset 1m
              unless on (job, cluster, instance) triagemq_node_fenced{job=~"triagemq.*"} == 1
            ) - on (job, cluster) group_right () rabbitmq_raft_last_applied{job=~"triagemq.*"} > 0
            or rabbitmq_raft_commit_index{job=~"triagemq.*"} - rabbitmq_raft_last_applied{job=~"triagemq.*"} > 5000
          )
          unless on (job, cluster, instance) triagemq_node_standby{job=~"triagemq.*"} == 1
          unless on (job, cluster, instance) triagemq_node_fenced{job=~"triagemq.*"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.instance }} is at least {{ $value }} Raft log entries behind the other nodes."
          action: "This is normal while a node catches up after downtime. If the number keeps growing, the node's disk or network is too slow."

      - alert: TriageMQQueueMetricsMissing
        expr: up{job=~"triagemq.*-queues"} == 0 and on (cluster, instance) triagemq_node_leader{job=~"triagemq.*"} == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Prometheus cannot scrape per-queue metrics from the leader {{ $labels.instance }}, so the alerts on findings cannot name their queues."
          action: "Look up the error on the Targets page of Prometheus. The job needs the login of a user with the monitoring tag."

  # These rules read the metrics of "triagemq outbox relay --health PORT".
  - name: triagemq-outbox
    rules:
      - alert: TriageMQOutboxLate
        expr: max by (job, cluster, table) (triagemq_outbox_oldest_row_age_seconds{job=~"triagemq.*-outbox"}) > 300
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "A job has waited in the table {{ $labels.table }} for {{ $value | humanizeDuration }}, or a relay has been unable to read the table."
          action: "Run 'triagemq outbox status' to see which rows wait and why. If none is refused or failed, read the relay's log."

      # Without a relay, nothing reports the age. Service discovery may also have removed the target.
      - alert: TriageMQOutboxRelayDown
        expr: |
          max by (job, cluster) (up{job=~"triagemq.*-outbox"}) == 0
          or on (job, cluster) (
            max by (job, cluster, table) (last_over_time(triagemq_outbox_database_up{job=~"triagemq.*-outbox"}[1h]))
            unless max by (job, cluster, table) (triagemq_outbox_database_up{job=~"triagemq.*-outbox"})
          )
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "No outbox relay can be scraped{{ with $labels.table }} for the table {{ . }}{{ end }}, so committed jobs may be waiting in the database."
          action: "Start 'triagemq outbox relay' with --health. If it exits, its last line says why. 'triagemq outbox status' shows what waits."
