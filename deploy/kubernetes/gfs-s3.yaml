# Two S3 gateways for the cluster of gfs.yaml, at http://gfs-s3:7490: kubectl apply -f gfs-s3.yaml
# For a key: kubectl exec gfs-master-0 -- gfsctl s3 key add NAME
# In a cluster with credentials, replace --insecure with --credential and a mounted Secret (see docs/reference/s3.md).
apiVersion: v1
kind: Service
metadata: {name: gfs-s3, labels: {app: gfs-s3}}
spec:
  selector: {app: gfs-s3}
  ports:
    - {name: s3, port: 7490}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: gfs-s3, labels: {app: gfs-s3}}
spec:
  replicas: 2
  selector: {matchLabels: {app: gfs-s3}}
  template:
    metadata: {labels: {app: gfs-s3}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 7400, runAsGroup: 7400, fsGroup: 7400}
      terminationGracePeriodSeconds: 30
      containers:
        - name: s3
          image: gfs:latest
          imagePullPolicy: IfNotPresent
          args: [gfs-s3, --master, "gfs-master:7400", --listen, "[::]:7490", --insecure,
                 --http, "[::]:7491"]
          ports:
            - {name: s3, containerPort: 7490}
            - {name: http, containerPort: 7491}
          # It listens once it has reached the master.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            failureThreshold: 60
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
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: gfs-s3}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: gfs-s3}}
