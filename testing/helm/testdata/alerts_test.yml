# Unit tests for promtool. The rules are those of the release "mq" in the namespace "default".
rule_files: [rules.yml]
tests:
  - name: the rules see their own release
    interval: 15s
    input_series:
      - {series: 'up{job="triagemq/default/mq/metrics", instance="mq-0.default"}', values: 1x60}
      - {series: 'up{job="triagemq/default/mq/metrics", instance="mq-1.default"}', values: 0x60}
      - {series: 'up{job="triagemq/default/mq/metrics-queues", instance="mq-0.default"}', values: 0x60}
      - {series: 'triagemq_node_leader{job="triagemq/default/mq/metrics", instance="mq-0.default"}', values: 1x60}
      - series: 'triagemq_finding{job="triagemq/default/mq/metrics-queues", code="late", severity="warning"}'
        values: 1x60
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="TriageMQFinding"}', value: 1}
          - {labels: '{alertname="TriageMQNodeDown"}', value: 1}
          - {labels: '{alertname="TriageMQQueueMetricsMissing"}', value: 1}

  - name: the rules ignore another release, and notice that their own is gone
    interval: 15s
    input_series:
      - {series: 'up{job="triagemq/other/mq/metrics", instance="mq-0.other"}', values: 0x60}
      - {series: 'triagemq_node_ready{job="triagemq/other/mq/metrics", instance="mq-1.other"}', values: 0x60}
      - series: 'triagemq:findings:current{job="triagemq/other/mq/metrics", code="late", severity="warning"}'
        values: 1x60
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="TriageMQNoLeader", job="triagemq/default/mq/metrics"}', value: 1}
