{{- if not .Values.external.masters }}
{{- range $component, $port := dict "master" 7400 "chunkserver" 7401 }}
{{- $this := list $ $component }}
{{- $values := get $.Values $component }}
{{- $http := add $port 80 }}
{{- $hasRack := and (eq $component "chunkserver") $.Values.rackLabel }}
---
apiVersion: v1
kind: Service
metadata: {{ include "gfs.metadata" $this }}
spec:
  clusterIP: None
  # Masters must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {{ include "gfs.labels" $this }}
  ports: [{name: gfs, port: {{ $port }}}, {name: http, port: {{ $http }}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{ include "gfs.metadata" $this }}
spec:
  serviceName: {{ $.Release.Name }}-{{ $component }}
  replicas: {{ $values.replicas }}
  podManagementPolicy: Parallel
  minReadySeconds: {{ $values.minReadySeconds }}
  selector: {matchLabels: {{ include "gfs.labels" $this }}}
  template:
    metadata: {labels: {{ include "gfs.labels" $this }}}
    spec:
      {{- include "gfs.pod" $this | nindent 6 }}
      {{- include "gfs.antiAffinity" (append $this $.Values.antiAffinity) | nindent 6 }}
      {{- with $.Values.rackLabel }}
      topologySpreadConstraints:
        - topologyKey: {{ quote . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {{ include "gfs.labels" $this }}}
      {{- end }}
      {{- if $hasRack }}
      # A pod cannot see its node's labels without the API. Only this container gets a token.
      serviceAccountName: {{ $.Release.Name }}-chunkserver
      initContainers:
        - name: rack
          {{- include "gfs.container" $this | nindent 10 }}
          command:
            - bash
            - -c
            - |
              {{- $.Files.Get "files/rack.sh" | trim | nindent 14 }}
            - rack
            - {{ quote $.Values.rackLabel }}
          volumeMounts: [{name: account, mountPath: /account}, {name: rack, mountPath: /rack}]
      {{- end }}
      {{- if eq $component "master" }}
      # A master listens on its name, which DNS may still resolve to the previous pod.
      initContainers:
        - name: wait-for-dns
          {{- include "gfs.container" $this | nindent 10 }}
          command:
            - sh
            - -c
            - until getent ahosts "$0" | grep -Fwq "$POD_IP"; do echo "waiting for $0"; sleep 1; done
            - $(POD).{{ include "gfs.masterDomain" $ }}
      {{- end }}
      containers:
        - name: {{ $component }}
          {{- include "gfs.container" $this | nindent 10 }}
          command:
            - gfs-{{ $component }}
            - --data=/var/lib/gfs/data
            - --http=[::]:{{ $http }}
            {{- if eq $component "master" }}
            - --listen=$(POD).{{ include "gfs.masterDomain" $ }}:{{ $port }}
            - --peers=$(GFS_MASTER)
            {{- else }}
            - --listen=[::]:{{ $port }}
            - --master=$(GFS_MASTER)
            - --host=$(NODE)
            {{- end }}
            {{- if $hasRack }}
            - --config=/rack/conf
            {{- end }}
            {{- include "gfs.args" $values | nindent 12 }}
          ports: [{name: gfs, containerPort: {{ $port }}}, {name: http, containerPort: {{ $http }}}]
          {{- include "gfs.probes" $component | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/gfs}
            - {name: credential, mountPath: /credential}
            {{- if $hasRack }}
            - {name: rack, mountPath: /rack}
            {{- end }}
      volumes:
        - {name: credential, {{ include "gfs.secret" $this }}}
        {{- if $hasRack }}
        - {name: rack, emptyDir: {}}
        - name: account
          projected: {sources: [{serviceAccountToken: {path: token}}, {configMap: {name: kube-root-ca.crt}}]}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ $values.size }}}}
        {{- with $values.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
---
{{ include "gfs.disruptionBudget" $this }}
{{- if $hasRack }}
{{- $role := printf "%s:%s-chunkserver" $.Release.Namespace $.Release.Name | quote }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ include "gfs.metadata" $this }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: {{ $role }}}
rules: [{apiGroups: [""], resources: [nodes], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: {{ $role }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $role }}}
subjects: [{kind: ServiceAccount, name: {{ $.Release.Name }}-chunkserver, namespace: {{ quote $.Release.Namespace }}}]
{{- end }}
{{- end }}
{{- end }}
