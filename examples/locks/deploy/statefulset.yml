# Three members. Supply an image whose entry point is the program, and the secret locks-tls with ca.crt,
# tls.crt and tls.key. The certificate must name locks-0.locks, locks-1.locks and locks-2.locks, and allow
# server and client authentication. Clients use these names, too.
apiVersion: v1
kind: Service
metadata: {name: locks}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: locks}
  ports: [{name: https, port: 8000}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: locks}
spec:
  serviceName: locks
  replicas: 3
  podManagementPolicy: Parallel # the founding needs all members
  selector:
    matchLabels: {app: locks}
  template:
    metadata:
      labels: {app: locks}
    spec:
      terminationGracePeriodSeconds: 630 # longer than the wait of the hook
      securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: locks}
      containers:
        - name: locks
          image: registry.example.com/locks
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          args:
            - -address=$(POD).locks:8000
            - -peers=locks-0.locks:8000,locks-1.locks:8000,locks-2.locks:8000
            - -listen=:8000
            - -dir=/data/locks
            - -tls=/tls
            - -probes=:8080
          ports: [{name: https, containerPort: 8000}, {name: probes, containerPort: 8080}]
          startupProbe: # a restart first reads the log
            httpGet: {path: /raft/health, port: probes}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /raft/health, port: probes}
          readinessProbe: # an update waits until the restarted member has caught up and votes
            httpGet: {path: /raft/ready, port: probes}
            periodSeconds: 2
          lifecycle:
            preStop: # the member keeps running until the others are a majority without it
              httpGet:
                path: /raft/ok-to-stop?wait=10m
                port: 8080
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: locks-tls}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: locks}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: locks}
