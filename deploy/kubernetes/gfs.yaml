# A master and three chunkservers, on nodes of their own where there are enough: kubectl apply -f gfs.yaml
# Clients run in the cluster, with GFS_MASTER=gfs-master:7400. The page about it is at gfs-master:7480.
# As it is here, whoever reaches them can read and change everything (--insecure): let a NetworkPolicy say who may,
# or mount a Secret with a credential (defaultMode: 0440) and give it to each (--credential, see docs/guide/security.md).
apiVersion: v1
kind: Service
metadata: {name: gfs-master, labels: {app: gfs-master}}
spec:
  clusterIP: None
  # Chunkservers have to reach it before it is ready.
  publishNotReadyAddresses: true
  selector: {app: gfs-master}
  ports:
    - {name: gfs, port: 7400}
    - {name: http, port: 7480}
---
apiVersion: v1
kind: Service
metadata: {name: gfs-chunkserver, labels: {app: gfs-chunkserver}}
spec:
  clusterIP: None
  selector: {app: gfs-chunkserver}
  ports:
    - {name: gfs, port: 7401}
    - {name: http, port: 7481}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: gfs-master, labels: {app: gfs-master}}
spec:
  serviceName: gfs-master
  replicas: 1
  selector: {matchLabels: {app: gfs-master}}
  template:
    metadata: {labels: {app: gfs-master}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 7400, runAsGroup: 7400, fsGroup: 7400,
                        fsGroupChangePolicy: OnRootMismatch}
      terminationGracePeriodSeconds: 30
      containers:
        - name: master
          image: gfs:latest
          imagePullPolicy: IfNotPresent
          args: [gfs-master, --data, /var/lib/gfs/data, --listen, "[::]:7400", --insecure,
                 --http, "[::]:7480"]
          ports:
            - {name: gfs, containerPort: 7400}
            - {name: http, containerPort: 7480}
          # It answers once its data is loaded, which can take long. A restart would only repeat the load, so
          # the limit is a week.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 5
            failureThreshold: 120960
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/gfs}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: gfs-chunkserver, labels: {app: gfs-chunkserver}}
spec:
  serviceName: gfs-chunkserver
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: gfs-chunkserver}}
  template:
    metadata: {labels: {app: gfs-chunkserver}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 7400, runAsGroup: 7400, fsGroup: 7400,
                        fsGroupChangePolicy: OnRootMismatch}
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app: gfs-chunkserver}}
      containers:
        - name: chunkserver
          image: gfs:latest
          imagePullPolicy: IfNotPresent
          # Each pod has its own address: --host says which of them share a node, and so fail together.
          args: [gfs-chunkserver, --data, /var/lib/gfs/data, --master, "gfs-master:7400",
                 --listen, "[::]:7401", --insecure, --http, "[::]:7481", --host, $(NODE)]
          env:
            - name: NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          ports:
            - {name: gfs, containerPort: 7401}
            - {name: http, containerPort: 7481}
          # It answers once its data is loaded, which can take long. A restart would only repeat the load, so
          # the limit is a week.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 5
            failureThreshold: 120960
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /ok-to-stop, port: http}
            periodSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/gfs}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Gi}}
---
# An upgrade of the nodes takes one chunkserver at a time: its chunks have other replicas.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: gfs-chunkserver}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: gfs-chunkserver}}
