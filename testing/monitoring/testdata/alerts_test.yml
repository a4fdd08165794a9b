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
      - {series: 'rabbitmq_alarms_memory_used_watermark{job="rabbitmq", instance="r1"}', values: 1x20}
      # The queue has the same name in two clusters, and has consumers only where it has no jobs.
      - {series: 'triagemq_queue_oldest_message_age_seconds{job="triagemq-queues", cluster="a", vhost="/", queue="q"}', values: 5000x20}
      - {series: 'rabbitmq_detailed_queue_consumers{job="triagemq-queues", cluster="b", vhost="/", queue="q"}', values: 1x20}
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
      - {series: 'triagemq_voters{job="triagemq", instance="n1"}', values: 3x20}
      - {series: 'triagemq_voters_reachable{job="triagemq", instance="n1"}', values: 2x20}
      - {series: 'triagemq_node_ready{job="triagemq", instance="n2"}', values: 0x20}
      - {series: 'rabbitmq_alarms_free_disk_space_watermark{job="triagemq", instance="n1"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TriageMQQueueMetricsMissing", alertstate="firing"}', value: 1}
          - {labels: '{alertname="TriageMQNoReserve", alertstate="firing"}', value: 1}
          - {labels: '{alertname="TriageMQNotReady", alertstate="firing"}', value: 1}
          - {labels: '{alertname="TriageMQPublishersHeld", alertstate="firing"}', value: 1}

  - name: each problem of a queue has one alert, which survives a change of leader
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq", instance="n1"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq", instance="n1"}', values: 1x20}
      - {series: 'triagemq_queue_jobs{job="triagemq-queues", instance="n1", queue="unconsumed", state="ready"}', values: 5x14 stale}
      - {series: 'rabbitmq_detailed_queue_consumers{job="triagemq-queues", instance="n1", queue="unconsumed"}', values: 0x14 stale}
      - {series: 'triagemq_queue_jobs{job="triagemq-queues", instance="n2", queue="unconsumed", state="ready"}', values: _x15 5x5}
      - {series: 'rabbitmq_detailed_queue_consumers{job="triagemq-queues", instance="n2", queue="unconsumed"}', values: _x15 0x5}
      - {series: 'triagemq_queue_oldest_message_age_seconds{job="triagemq-queues", instance="n1", queue="unconsumed"}', values: 0+60x14 stale}
      - {series: 'triagemq_queue_oldest_message_age_seconds{job="triagemq-queues", instance="n2", queue="unconsumed"}', values: _x15 900+60x5}
      # A polling worker will fetch this job in a moment.
      - {series: 'triagemq_queue_jobs{job="triagemq-queues", queue="fresh", state="ready"}', values: 0x19 1}
      - {series: 'triagemq_queue_oldest_message_age_seconds{job="triagemq-queues", queue="fresh"}', values: 0x19 2}
      - {series: 'rabbitmq_detailed_queue_consumers{job="triagemq-queues", queue="fresh"}', values: 0x20}
      - {series: 'triagemq_queue_oldest_message_age_seconds{job="triagemq-queues", queue="slow"}', values: 1000+60x20}
      - {series: 'rabbitmq_detailed_queue_consumers{job="triagemq-queues", queue="slow"}', values: 1x20}
      - {series: 'triagemq_queue_oldest_message_age_seconds{job="triagemq-queues", queue="paused"}', values: 1000+60x20}
      - {series: 'rabbitmq_detailed_queue_consumers{job="triagemq-queues", queue="paused"}', values: 1x20}
      - {series: 'triagemq_queue_paused{job="triagemq-queues", queue="paused"}', values: 1x20}
      - {series: 'triagemq_queue_jobs{job="triagemq-queues", queue="polled", state="ready"}', values: 5x20}
      - {series: 'triagemq_queue_oldest_message_age_seconds{job="triagemq-queues", queue="polled"}', values: 1000+60x20}
      - {series: 'rabbitmq_detailed_queue_consumers{job="triagemq-queues", queue="polled"}', values: 0x20}
      - {series: 'rabbitmq_detailed_queue_get_ack_total{job="triagemq-queues", queue="polled"}', values: 0+60x20}
    promql_expr_test:
      - expr: count by (alertname, alertstate, queue) (ALERTS)
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TriageMQNobodyWorks", alertstate="firing", queue="unconsumed"}', value: 1}
          - {labels: '{alertname="TriageMQWorkIsLate", alertstate="firing", queue="slow"}', value: 1}
          - {labels: '{alertname="TriageMQWorkIsLate", alertstate="firing", queue="polled"}', value: 1}
          - {labels: '{alertname="TriageMQQueuePaused", alertstate="firing", queue="paused"}', value: 1}

  - name: jobs that keep retrying fire an alert, but occasional failures do not
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq", instance="n1"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq", instance="n1"}', values: 1x20}
      - {series: 'triagemq_queue_jobs{job="triagemq-queues", queue="outage", state="retrying"}', values: 50x20}
      - {series: 'rabbitmq_detailed_queue_messages_acked_total{job="triagemq-queues", queue="outage"}', values: 9000x20}
      # Two scrapes find this job in the middle of an attempt.
      - {series: 'triagemq_queue_jobs{job="triagemq-queues", queue="poison", state="retrying"}', values: 1x11 0 1x5 0 1}
      - {series: 'triagemq_queue_jobs{job="triagemq-queues", queue="recovered", state="retrying"}', values: 0x9 50x5 0x4}
      - {series: 'triagemq_queue_jobs{job="triagemq-queues", queue="busy", state="retrying"}', values: 3x20}
      - {series: 'rabbitmq_detailed_queue_messages_acked_total{job="triagemq-queues", queue="busy"}', values: 0+6000x20}
      - {series: 'triagemq_queue_jobs{job="triagemq-queues", queue="later", state="scheduled"}', values: 50x20}
      - {series: 'rabbitmq_detailed_queue_consumers{job="triagemq-queues", queue="later"}', values: 0x20}
    promql_expr_test:
      - expr: count by (alertname, queue) (count_over_time(ALERTS{alertstate="firing"}[20m]))
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TriageMQJobsKeepRetrying", queue="outage"}', value: 1}
          - {labels: '{alertname="TriageMQJobsKeepRetrying", queue="poison"}', value: 1}
      - expr: count by (alertstate, queue) (ALERTS)
        eval_time: 20m
        exp_samples:
          - {labels: '{alertstate="firing", queue="outage"}', value: 1}
          - {labels: '{alertstate="firing", queue="poison"}', value: 1}

  - name: rejections fire an alert only in the cluster where jobs are dead
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq", cluster="dead"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq", cluster="dead"}', values: 1x20}
      - {series: 'triagemq_dead_letters_total{job="triagemq", cluster="dead", reason="rejected"}', values: 0+1x20}
      - {series: 'triagemq_jobs{job="triagemq", cluster="dead", state="dead"}', values: 0+1x20}
      - {series: 'triagemq_dead_letters_total{job="triagemq", cluster="retried", reason="rejected"}', values: 0+1x20}
      - {series: 'triagemq_jobs{job="triagemq", cluster="retried", state="dead"}', values: 0x20}
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS)
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TriageMQJobsFail", cluster="dead"}', value: 1}

  - name: limited jobs raise no alert, unless the queue has no workers
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq"}', values: 1x20}
      # Now and then all workers are busy when the limit releases an old job.
      - {series: 'triagemq_queue_jobs{job="triagemq-queues", queue="served", state="ready"}', values: 9000x20}
      - {series: 'triagemq_queue_oldest_message_age_seconds{job="triagemq-queues", queue="served"}', values: 0x8 5000 0x8 5000 5000}
      - {series: 'rabbitmq_detailed_queue_consumers{job="triagemq-queues", queue="served"}', values: 2x20}
      - {series: 'triagemq_queue_jobs{job="triagemq-queues", queue="abandoned", state="ready"}', values: 9000x20}
      - {series: 'triagemq_queue_oldest_message_age_seconds{job="triagemq-queues", queue="abandoned"}', values: 0 5000+60x19}
      - {series: 'rabbitmq_detailed_queue_consumers{job="triagemq-queues", queue="abandoned"}', values: 0x20}
    promql_expr_test:
      - expr: count by (alertname, queue) (count_over_time(ALERTS{alertstate="firing"}[20m]))
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TriageMQNobodyWorks", queue="abandoned"}', value: 1}

  - name: failing and overdue schedules fire an alert, and a run that is about to happen does not
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq"}', values: 1x20}
      - {series: 'triagemq_schedules_failing{job="triagemq", cluster="failing"}', values: 1x20}
      - {series: 'triagemq_schedules_overdue_seconds{job="triagemq", cluster="blocked"}', values: 0+60x20}
      - {series: 'triagemq_schedules_failing{job="triagemq", cluster="healthy"}', values: 0x20}
      - {series: 'triagemq_schedules_overdue_seconds{job="triagemq", cluster="healthy"}', values: 0.2x20}
    promql_expr_test:
      - expr: count by (alertname, alertstate, cluster) (ALERTS)
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TriageMQScheduleFailing", alertstate="firing", cluster="failing"}', value: 1}
          - {labels: '{alertname="TriageMQScheduleOverdue", alertstate="firing", cluster="blocked"}', value: 1}

  - name: a stalled or overtaken consumer name fires an alert, and a busy or idle one does not
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq"}', values: 1x20}
      - {series: 'triagemq_stream_consumer_offset{job="triagemq-queues", consumer_name="stalled"}', values: 7x20}
      - {series: 'triagemq_stream_consumer_lag{job="triagemq-queues", consumer_name="stalled"}', values: 1+5x20}
      - {series: 'triagemq_stream_consumer_offset{job="triagemq-queues", consumer_name="busy"}', values: 0+100x20}
      - {series: 'triagemq_stream_consumer_lag{job="triagemq-queues", consumer_name="busy"}', values: 30x20}
      - {series: 'triagemq_stream_consumer_missed_total{job="triagemq-queues", consumer_name="busy"}', values: 40x20}
      - {series: 'triagemq_stream_consumer_offset{job="triagemq-queues", consumer_name="idle"}', values: 7x20}
      - {series: 'triagemq_stream_consumer_lag{job="triagemq-queues", consumer_name="idle"}', values: 0x20}
      - {series: 'triagemq_stream_consumer_missed_total{job="triagemq-queues", consumer_name="overtaken"}', values: 0x10 500x9}
    promql_expr_test:
      - expr: count by (alertname, alertstate, consumer_name) (ALERTS)
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TriageMQStreamConsumerStalled", alertstate="firing", consumer_name="stalled"}', value: 1}
          - {labels: '{alertname="TriageMQStreamMessagesMissed", alertstate="firing", consumer_name="overtaken"}', value: 1}

  - name: quotas fire alerts in the states warning and reached, and a throttled tenant pages nobody
    interval: 1m
    input_series:
      - {series: 'up{job="triagemq"}', values: 1x20}
      - {series: 'triagemq_node_leader{job="triagemq"}', values: 1x20}
      - {series: 'triagemq_vhost_quota_used_ratio{job="triagemq-queues", vhost="calm", quota="max-bytes"}', values: 0.79x20}
      - {series: 'triagemq_vhost_quota_state{job="triagemq-queues", vhost="calm", quota="max-bytes"}', values: 0x20}
      - {series: 'triagemq_vhost_quota_used_ratio{job="triagemq-queues", vhost="near", quota="max-bytes"}', values: 0.8x20}
      - {series: 'triagemq_vhost_quota_state{job="triagemq-queues", vhost="near", quota="max-bytes"}', values: 1x20}
      - {series: 'triagemq_vhost_quota_used_ratio{job="triagemq-queues", vhost="full", quota="max-messages"}', values: 1x20}
      - {series: 'triagemq_vhost_quota_state{job="triagemq-queues", vhost="full", quota="max-messages"}', values: 2x20}
      - {series: 'triagemq_vhost_quota_used_ratio{job="triagemq-queues", vhost="fast", quota="max-publish-rate"}', values: 1x20}
      - {series: 'triagemq_vhost_quota_state{job="triagemq-queues", vhost="fast", quota="max-publish-rate"}', values: 2x20}
      - {series: 'triagemq_messages_postponed{job="triagemq"}', values: 3x20}
    promql_expr_test:
      - expr: count by (alertname, vhost) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TriageMQQuotaNearlyUsed", vhost="near"}', value: 1}
          - {labels: '{alertname="TriageMQQuotaNearlyUsed", vhost="full"}', value: 1}
          - {labels: '{alertname="TriageMQQuotaNearlyUsed", vhost="fast"}', value: 1}
          - {labels: '{alertname="TriageMQQuotaReached", vhost="full"}', value: 1}
          - {labels: '{alertname="TriageMQMessagesPostponed"}', value: 1}
