{{- if .Values.csi.enabled }}
{{- $this := list . "controller" }}
{{- $sidecars := list "provisioner" "resizer" }}
{{- if .Capabilities.APIVersions.Has "snapshot.storage.k8s.io/v1" }}
{{- $sidecars = append $sidecars "snapshotter" }}
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata: {name: {{ quote .Release.Name }}}
driver: {{ .Values.csi.name }}
deletionPolicy: Delete
{{- end }}
{{- if .Values.storageClass.enabled }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: {{ quote .Release.Name }}}
provisioner: {{ .Values.csi.name }}
allowVolumeExpansion: true
reclaimPolicy: {{ .Values.storageClass.reclaimPolicy }}
mountOptions: {{ toJson .Values.storageClass.mountOptions }}
parameters:
  {{- range $key, $value := .Values.storageClass.parameters }}
  {{ $key }}: {{ kindIs "float64" $value | ternary (toJson $value) $value | quote }}
  {{- end }}
{{- end }}
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: {{ .Values.csi.name }}}
spec:
  attachRequired: false
  # The kubelet leaves fsGroup to the driver, which changes only the top directory.
  fsGroupPolicy: File
  # After the mounter was lost, the driver then mounts again, for the pod's next container.
  requiresRepublish: true
---
apiVersion: apps/v1
kind: Deployment
metadata: {{ include "gfs.metadata" $this }}
spec:
  replicas: {{ .Values.controller.replicas }}
  selector: {matchLabels: {{ include "gfs.labels" $this }}}
  template:
    metadata: {labels: {{ include "gfs.labels" $this }}}
    spec:
      {{- include "gfs.pod" $this | nindent 6 }}
      {{- include "gfs.antiAffinity" (append $this "preferred") | nindent 6 }}
      containers:
        - name: controller
          {{- include "gfs.container" $this | nindent 10 }}
          command:
            - gfs-csi
            - --role=controller
            - --endpoint=/csi/csi.sock
            - --name={{ .Values.csi.name }}
            - {{ print "--root=" (clean .Values.csi.root) | quote }}
            {{- include "gfs.args" .Values.controller | nindent 12 }}
          readinessProbe: {exec: {command: [test, -S, /csi/csi.sock]}, timeoutSeconds: 5}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: secret, mountPath: /secret}
            - {name: credential, mountPath: /credential}
        {{- range $sidecars }}
        - name: {{ . }}
          image: {{ get $.Values.csi (print . "Image") | quote }}
          imagePullPolicy: {{ $.Values.imagePullPolicy }}
          resources: {{ $.Values.controller.resources | default dict | toJson }}
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=2m]
          securityContext: {{ include "gfs.unprivileged" . }}
          volumeMounts: [{name: socket, mountPath: /csi}]
        {{- end }}
      {{- include "gfs.driverCredential" (append $this "admin") | nindent 6 }}
        - {name: socket, emptyDir: {}}
---
{{ include "gfs.account" $this }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ include "gfs.metadata" $this }}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch, create, update, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: {{ .Values.csi.name }}}
rules:
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, update]}
  - {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [patch]}
  - {apiGroups: [""], resources: [events], verbs: [list, watch, create, update, patch]}
  - {apiGroups: [""], resources: [nodes, pods], verbs: [get, list, watch]}
  - {apiGroups: [storage.k8s.io], resources: [storageclasses, csinodes, volumeattributesclasses], verbs: [get, list, watch]}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotclasses], verbs: [get, list, watch]}
  - apiGroups: [snapshot.storage.k8s.io]
    resources: [volumesnapshots, volumesnapshotcontents, volumesnapshotcontents/status]
    verbs: [get, list, watch, update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: {{ .Values.csi.name }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ .Values.csi.name }}}
subjects: [{kind: ServiceAccount, name: {{ .Release.Name }}-controller, namespace: {{ quote .Release.Namespace }}}]
{{- end }}
