# The image of `make image`, in a registry that the nodes can reach.
image: gfs:latest
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# Each of master, chunkserver, s3, admin, credentials, controller, node and mounter also takes
# `resources`, `nodeSelector`, `tolerations` and `priorityClassName`. `args` are further options of
# the program, such as [--labels, ssd].

external:
  # The masters of a cluster outside Kubernetes, such as [a:7400, b:7400, c:7400]. Only the CSI
  # driver is installed then. It needs the Secrets RELEASE-admin and RELEASE-node.
  masters: []
  # That cluster has no credentials.
  insecure: false

# required: no two masters, and no two chunkservers, share a node. preferred: they may, for a trial.
antiAffinity: required

# The node label that becomes a chunkserver's rack. Servers are spread over its values. "": none.
rackLabel: topology.kubernetes.io/zone

master:
  # 3, 5, 7 or 9. To change this, or the disks, later: see docs/reference/csi.md.
  replicas: 3
  # The class of the servers' own disks, preferably local ones. "": the default class.
  storageClass: ""
  size: 20Gi
  minReadySeconds: 10
  args: []
  resources: {requests: {cpu: 250m, memory: 1Gi}}

chunkserver:
  replicas: 3
  storageClass: ""
  size: 100Gi
  # The pause between two restarts of a rolling update, in which replicas catch up.
  minReadySeconds: 60
  args: []
  resources: {requests: {cpu: 250m, memory: 1Gi}}

s3:
  # 0: no gateways.
  replicas: 2
  serviceType: ClusterIP
  # A Secret of the type kubernetes.io/tls, for HTTPS.
  tlsSecret: ""
  # How long a terminating gateway accepts connections, while proxies learn that it is leaving.
  drainSeconds: 10
  args: []
  resources: {requests: {cpu: 100m, memory: 256Mi}}

# A pod in which gfsctl runs as an administrator.
admin: {}

credentials:
  # When they are renewed. They are valid for a year.
  schedule: "17 3 1 * *"

csi:
  enabled: true
  # Each release in one Kubernetes cluster needs its own.
  name: gfs.csi
  # The directory for volumes and snapshots. It cannot change while there are volumes.
  root: /kubernetes
  kubeletDir: /var/lib/kubelet
  # A directory of the nodes that the mount option cache_dir may name.
  cacheDir: ""
  provisionerImage: registry.k8s.io/sig-storage/csi-provisioner:v5.3.0
  resizerImage: registry.k8s.io/sig-storage/csi-resizer:v1.14.0
  # Used if the cluster has the VolumeSnapshot API. `helm template` needs
  # `--api-versions snapshot.storage.k8s.io/v1` to know that.
  snapshotterImage: registry.k8s.io/sig-storage/csi-snapshotter:v8.3.0

# Its `resources` apply to the driver and to each sidecar.
controller:
  replicas: 2
  args: []

# Node and mounter need the same `nodeSelector` and `tolerations`.
node:
  args: []
  priorityClassName: system-node-critical
  tolerations: [{operator: Exists}]

mounter:
  # "": the mounters keep the image that they were installed with. See docs/guide/kubernetes.md.
  image: ""
  # How long a terminating mounter serves pods that still run. Make it exceed their grace period.
  graceSeconds: 60
  priorityClassName: system-node-critical
  tolerations: [{operator: Exists}]
  # Set no memory limit: reaching it would end all mounts of the node.
  resources: {requests: {cpu: 100m, memory: 512Mi}}

# It is named after the release.
storageClass:
  enabled: true
  reclaimPolicy: Delete
  parameters: {}
  mountOptions: []

networkPolicy:
  enabled: true
  # NetworkPolicy peers that may reach masters and chunkservers, besides this release's pods.
  clients: []
  # Those that may read the metrics and the status page.
  monitoring:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}

# A PodMonitor and the alerts, for the Prometheus operator.
prometheus:
  enabled: false
  labels: {}
