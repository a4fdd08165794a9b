# Unit tests of the alert rules, for "promtool test rules". Each test lists all alerts that are
# pending or firing, so it also fails if another rule matches by mistake.
rule_files: [../../../docs/operations/monitoring/alerts.yml]
evaluation_interval: 1m

tests:
  - name: equal replicas that are scraped up to a minute apart are not behind
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq", instance="n1"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq", instance="n1"}', values: 1x20}
      - {series: 'rabbitmq_raft_last_applied{job="triagemq", instance="n1"}', values: 59000+60000x20}
      - {series: 'rabbitmq_raft_last_applied{job="triagemq", instance="n2"}', values: 30000+60000x20}
      - {series: 'rabbitmq_raft_last_applied{job="triagemq", instance="n3"}', values: 0+60000x20}
      - {series: 'rabbitmq_raft_commit_index{job="triagemq", instance="n3"}', values: 40+60000x20}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS[20m])', eval_time: 20m, exp_samples: []}

  - name: replicas that are slow, have stopped or cannot apply what they received are behind
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq", instance="n1"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq", instance="n1"}', values: 1x20}
      - {series: 'rabbitmq_raft_last_applied{job="triagemq", instance="n1"}', values: 10000+60000x20}
      - {series: 'rabbitmq_raft_last_applied{job="triagemq", instance="slow"}', values: 10000+50000x20}
      - {series: 'rabbitmq_raft_last_applied{job="triagemq", instance="stopped"}', values: 10000x20}
      - {series: 'rabbitmq_raft_last_applied{job="triagemq", instance="busy"}', values: 0+60000x20}
      - {series: 'rabbitmq_raft_commit_index{job="triagemq", instance="busy"}', values: 10000+60000x20}
    promql_expr_test:
      - expr: count by (alertname, alertstate, instance) (ALERTS)
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TriageMQReplicaBehind", alertstate="firing", instance="slow"}', value: 1}
          - {labels: '{alertname="TriageMQReplicaBehind", alertstate="firing", instance="stopped"}', value: 1}
          - {labels: '{alertname="TriageMQReplicaBehind", alertstate="firing", instance="busy"}', value: 1}

  - name: clusters are not compared with each other, and RabbitMQ is ignored
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq", cluster="a", instance="a1"}', values: 1x20}
      - {series: 'up{job="triagemq", cluster="b", instance="b1"}', values: 1x20}
      - {series: 'up{job="triagemq-eu", instance="e1"}', values: 1x20}
      - {series: 'up{job="rabbitmq", instance="r2"}', values: 0x20}
      - {series: 'triagemq_node_leader{job="triagemq", cluster="a", instance="a1"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq", cluster="b", instance="b1"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq-eu", instance="e1"}', values: 1x20}
      - {series: 'rabbitmq_raft_last_applied{job="triagemq", cluster="a", instance="a1"}', values: 900000x20}
      - {series: 'rabbitmq_raft_last_applied{job="triagemq", cluster="b", instance="b1"}', values: 50000x20}
      - {series: 'rabbitmq_raft_last_applied{job="triagemq-eu", instance="e1"}', values: 10x20}
      - {series: 'rabbitmq_raft_last_applied{job="rabbitmq", instance="r1"}', values: 7000000x20}
      - {series: 'triagemq_findings{job="other", code="alarm", severity="critical"}', values: 1x20}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS[20m])', eval_time: 20m, exp_samples: []}

  - name: a healthy cluster does not hide one that is down or has no leader
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq", cluster="a", instance="a1"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq", cluster="a", instance="a1"}', values: 1x20}
      - {series: 'up{job="triagemq", cluster="b", instance="b1"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq", cluster="b", instance="b1"}', values: 0x20}
      - {series: 'up{job="triagemq-eu", instance="e1"}', values: 0x20}
      - {series: 'up{job="triagemq-eu-queues", instance="e1"}', values: 0x20}
    promql_expr_test:
      - expr: count by (alertname, alertstate, job, cluster) (ALERTS)
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TriageMQNoLeader", alertstate="firing", job="triagemq", cluster="b"}', value: 1}
          - {labels: '{alertname="TriageMQNoLeader", alertstate="firing", job="triagemq-eu"}', value: 1}
          - {labels: '{alertname="TriageMQNodeDown", alertstate="firing", job="triagemq-eu"}', value: 1}

  - name: problems of nodes
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq", instance="n1"}', values: 1x20}
      - {series: 'up{job="triagemq-queues", instance="n1"}', values: 0x20}
      - {series: 'triagemq_node_leader{job="triagemq", instance="n1"}', values: 1x20}
      - {series: 'triagemq_node_ready{job="triagemq", instance="n2"}', values: 0x20}
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TriageMQQueueMetricsMissing", alertstate="firing"}', value: 1}
          - {labels: '{alertname="TriageMQNotReady", alertstate="firing"}', value: 1}

  - name: a critical finding pages soon, a warning becomes a ticket later, and a note never alerts
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq"}', values: 1x20}
      - {series: 'triagemq_finding{job="triagemq-queues", code="quota_reached", severity="critical", kind="vhost", vhost="v", name="v", part="max-bytes"}', values: 1x20}
      - {series: 'triagemq_finding{job="triagemq-queues", code="dead_letters", severity="warning", kind="queue", vhost="/", name="q", part="rejected"}', values: 1x20}
      - {series: 'triagemq_finding{job="triagemq-queues", code="long_job", severity="info", kind="queue", vhost="/", name="q"}', values: 1x20}
      - {series: 'triagemq_findings{job="triagemq", code="quota_reached", severity="critical"}', values: 1x20}
      - {series: 'triagemq_findings{job="triagemq", code="dead_letters", severity="warning"}', values: 1x20}
      - {series: 'triagemq_findings{job="triagemq", code="long_job", severity="info"}', values: 1x20}
      - {series: 'triagemq_findings{job="triagemq", severity="critical"}', values: 0x20}
    promql_expr_test:
      - expr: count by (code, severity) (ALERTS)
        eval_time: 1m
        exp_samples: [{labels: '{code="quota_reached", severity="page"}', value: 1}]
      - expr: count(count_over_time(ALERTS{code="dead_letters"}[5m]))
        eval_time: 4m
        exp_samples: []
    alert_rule_test:
      - alertname: TriageMQFinding
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: triagemq, severity: page, code: quota_reached, kind: vhost, vhost: v, name: v, part: max-bytes}
            exp_annotations:
              summary: TriageMQ reports quota_reached for vhost v (max-bytes).
              action: &action Run 'triagemq doctor' or open the web UI to see the evidence and the next step.
          - exp_labels: {job: triagemq, severity: ticket, code: dead_letters, kind: queue, vhost: /, name: q, part: rejected}
            exp_annotations:
              summary: TriageMQ reports dead_letters for queue q (rejected) in virtual host /.
              action: *action

  - name: the alert of a finding survives a change of leader, and ends after the finding
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq"}', values: 1x20}
      # No leader is scraped in minute 10.
      - {series: 'triagemq_finding{job="triagemq-queues", instance="n1", code="of_a_later_version", severity="warning", name="q"}', values: 1x9 stale}
      - {series: 'triagemq_finding{job="triagemq-queues", instance="n2", code="of_a_later_version", severity="warning", name="q"}', values: _x11 1x5 stale}
      - {series: 'triagemq_finding{job="triagemq-queues", instance="n1", code="alarm", severity="critical", name="n3"}', values: 1x9 stale}
      - {series: 'triagemq_finding{job="triagemq-queues", instance="n2", code="alarm", severity="critical", name="n3"}', values: _x11 1x5 stale}
      - {series: 'triagemq_finding{job="triagemq-queues", instance="n1", code="slow", severity="warning", name="brief"}', values: 1x3 stale}
    promql_expr_test:
      - expr: sum by (name) (count_over_time(ALERTS{alertstate="firing"}[10m30s]))
        eval_time: 15m
        exp_samples:
          - {labels: '{name="q"}', value: 11}
          - {labels: '{name="n3"}', value: 11}
      - {expr: ALERTS, eval_time: 19m, exp_samples: []}

  - name: the counts of findings alert only for a cluster whose per-queue job is missing
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq"}', values: 1x20}
      - {series: 'triagemq_finding{job="triagemq-queues", cluster="a", code="stuck", severity="warning", name="q"}', values: 1x20}
      - {series: 'triagemq_findings{job="triagemq", cluster="a", code="stuck", severity="warning"}', values: 1x20}
      - {series: 'triagemq_findings{job="triagemq", cluster="b", code="stuck", severity="warning"}', values: 3x20}
      - {series: 'triagemq_findings{job="triagemq-eu", cluster="a", code="stuck", severity="warning"}', values: 3x20}
    promql_expr_test:
      - expr: count by (job, cluster, code, name) (ALERTS)
        eval_time: 20m
        exp_samples:
          - {labels: '{job="triagemq", cluster="a", code="stuck", name="q"}', value: 1}
          - {labels: '{job="triagemq", cluster="b", code="stuck"}', value: 1}
          - {labels: '{job="triagemq-eu", cluster="a", code="stuck"}', value: 1}

  - name: a standby that lags or is down pages nobody
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq", instance="e1"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq", instance="e1"}', values: 1x20}
      - {series: 'rabbitmq_raft_last_applied{job="triagemq", instance="e1"}', values: 10000+60000x20}
      - {series: 'up{job="triagemq", instance="w1"}', values: 1x20}
      - {series: 'triagemq_node_standby{job="triagemq", instance="w1"}', values: 1x20}
      - {series: 'triagemq_node_ready{job="triagemq", instance="w1"}', values: 0x20}
      - {series: 'rabbitmq_raft_last_applied{job="triagemq", instance="w1"}', values: 10000x20}
      - {series: 'up{job="triagemq", instance="w2"}', values: 1x2 0x18}
      - {series: 'triagemq_node_standby{job="triagemq", instance="w2"}', values: 1x2 stale}
      - {series: 'up{job="triagemq-west", instance="w3"}', values: 1x20}
      - {series: 'triagemq_standby_last_contact_seconds{job="triagemq-west", instance="w3"}', values: 0x20}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS)
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TriageMQStandbyDown", instance="w2"}', value: 1}

  - name: two sites serve clients until the old one is fenced
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq", instance="w1"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq", instance="w1"}', values: 1x20}
      - {series: 'triagemq_node_info{job="triagemq", instance="w1", site="west"}', values: 1x20}
      - {series: 'triagemq_node_ready{job="triagemq", instance="w1"}', values: 1x20}
      - {series: 'triagemq_node_info{job="triagemq", instance="e1", site="east"}', values: 1x20}
      - {series: 'triagemq_node_ready{job="triagemq", instance="e1"}', values: 1x10 0x9}
      - {series: 'triagemq_node_fenced{job="triagemq", instance="e1"}', values: 0x10 1x9}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS)
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="TriageMQTwoActiveSites"}', value: 1}
      - {expr: ALERTS, eval_time: 20m, exp_samples: []}

  - name: an old row in an outbox raises one alert, and relays do not count as nodes
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq", instance="n1"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq", instance="n1"}', values: 1x20}
      - {series: 'up{job="triagemq-outbox", instance="r1"}', values: 1x20}
      - {series: 'up{job="triagemq-outbox", instance="r2"}', values: 1x20}
      - {series: 'up{job="triagemq-outbox", instance="spare"}', values: 0x20}
      - {series: 'triagemq_outbox_oldest_row_age_seconds{job="triagemq-outbox", instance="r1", table="late"}', values: 0+60x10 0x9}
      - {series: 'triagemq_outbox_oldest_row_age_seconds{job="triagemq-outbox", instance="r2", table="late"}', values: 0+60x10 0x9}
      - {series: 'triagemq_outbox_oldest_row_age_seconds{job="triagemq-outbox", instance="r3", table="busy"}', values: 200x20}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 5m, exp_samples: []}
      - expr: count by (alertname, alertstate, table) (ALERTS)
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="TriageMQOutboxLate", alertstate="firing", table="late"}', value: 1}
      - {expr: ALERTS, eval_time: 12m, exp_samples: []}

  - name: an outbox has lost its last relay, or has never had one
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq", instance="n1"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq", instance="n1"}', values: 1x20}
      - {series: 'up{job="triagemq-eu-outbox", instance="r0"}', values: 0x20}
      - {series: 'up{job="triagemq-outbox", instance="r1"}', values: 1x20}
      - {series: 'triagemq_outbox_database_up{job="triagemq-outbox", instance="r1", table="served"}', values: 1x20}
      - {series: 'triagemq_outbox_database_up{job="triagemq-outbox", instance="r2", table="served"}', values: 1x2 stale}
      - {series: 'triagemq_outbox_database_up{job="triagemq-outbox", instance="r3", table="left"}', values: 1x2 stale}
    promql_expr_test:
      - expr: count by (alertname, alertstate, job, table) (ALERTS)
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TriageMQOutboxRelayDown", alertstate="firing", job="triagemq-eu-outbox"}', value: 1}
          - {labels: '{alertname="TriageMQOutboxRelayDown", alertstate="firing", job="triagemq-outbox", table="left"}', value: 1}
