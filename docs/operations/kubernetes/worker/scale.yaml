apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: emails-worker}
spec:
  scaleTargetRef: {name: emails-worker}
  minReplicaCount: 1               # with 0, KEDA could stop the last worker during a job, because the metric ignores unacked messages
  maxReplicaCount: 20
  pollingInterval: 15
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleUp: {stabilizationWindowSeconds: 45}   # ignores the brief jump in age when a limit releases an old job
  triggers:
    - type: metrics-api
      metricType: Value            # at twice the target age, KEDA doubles the number of workers
      metadata:
        url: http://triagemq-http.default:15672/api/queues/%2F/emails   # includes the namespace, because KEDA runs in a different one
        valueLocation: oldest_message_age
        targetValue: "30"          # seconds
        authMode: basic
      authenticationRef: {name: triagemq}
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata: {name: triagemq}
spec:
  secretTargetRef:
    - {parameter: username, name: triagemq-keda, key: username}
    - {parameter: password, name: triagemq-keda, key: password}
