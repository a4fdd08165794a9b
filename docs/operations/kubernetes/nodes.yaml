apiVersion: apps/v1
kind: StatefulSet
metadata: {name: triagemq, labels: {app: triagemq}}
spec:
  serviceName: triagemq-nodes
  replicas: 3
  podManagementPolicy: Parallel    # the cluster needs all three pods to form; updates still replace one pod at a time
  updateStrategy: {type: RollingUpdate}
  selector: {matchLabels: {app: triagemq}}
  template:
    metadata: {labels: {app: triagemq}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30    # includes the preStop sleep
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {app: triagemq}}
      topologySpreadConstraints:           # prefers separate zones; machines without a zone label still work
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: triagemq}}
      securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: triagemq
          image: triagemq
          args:
            - server
            - --node-id=$(POD)
            - --data-dir=/data/node
            - --advertise-host=$(POD_IP)
            - --join=triagemq-nodes:7946
            - --bootstrap-expect=3
            - --amqp-addr=0.0.0.0:5672
            - --http-addr=0.0.0.0:15672
            - --peer-addr=0.0.0.0:7672
            - --gossip-addr=0.0.0.0:7946
            - --cluster-secret-file=/secrets/cluster-secret
            - --default-user=admin
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: TRIAGEMQ_DEFAULT_PASS, valueFrom: {secretKeyRef: {name: triagemq, key: default-pass}}}
          ports:
            - {name: amqp, containerPort: 5672}
            - {name: http, containerPort: 15672}
            - {name: peer, containerPort: 7672}
            - {name: gossip, containerPort: 7946}
          # Six successful probes take 10 s, so a rolling update waits that long between pods.
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 2, timeoutSeconds: 2, successThreshold: 6, failureThreshold: 3}
          livenessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2, failureThreshold: 150}
          # Services stop routing to a deleted pod only after a delay. The image has no sleep command.
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          resources:
            requests: {cpu: "1", memory: 4Gi}
            limits: {memory: 4Gi}  # publishers are blocked at the --memory-watermark fraction of this limit
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secrets, mountPath: /secrets, readOnly: true}
      volumes:
        - name: secrets
          secret: {secretName: triagemq, defaultMode: 0440, items: [{key: cluster-secret, path: cluster-secret}]}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 50Gi}}
