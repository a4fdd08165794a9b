# Looks at the volume of one node while all are stopped; ../kubernetes.md tells when. It bears no label that a service selects.
apiVersion: v1
kind: Pod
metadata: {name: triagemq-recover}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: triagemq
      image: registry.example/triagemq:0.3.0
      args:
        - recover
        - --data-dir=/data/node
      securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
      volumeMounts:
        - {name: data, mountPath: /data}
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: data-triagemq-2}
