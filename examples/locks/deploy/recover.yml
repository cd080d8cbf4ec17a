# A pod in which to run raftctl on the volume of a stopped member. docs/operate/kubernetes.md has the commands,
# which also add the volume. Use the image and the user of statefulset.yml.
apiVersion: v1
kind: Pod
metadata: {name: locks-recover}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 5
  automountServiceAccountToken: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: locks
      image: registry.example.com/locks:1
      command: [raftctl, status, --url=127.0.0.1:1, --wait=24h] # only waits, because the image may lack "sleep"
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: data, mountPath: /data}
