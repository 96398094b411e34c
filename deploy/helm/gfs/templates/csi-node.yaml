{{- if .Values.csi.enabled }}
{{- $csi := .Values.csi }}
{{- $grace := dig "graceSeconds" 60 .Values.mounter | int }}
{{- $kubelet := clean $csi.kubeletDir }}
{{- $sockets := dict "node" (printf "%s/plugins_registry/%s.sock" $kubelet $csi.name) "mounter" (printf "%s/plugins/%s/mounter.sock" $kubelet $csi.name) }}
{{- /*
Only the operator replaces a mounter, and `helm upgrade --wait` waits while any pod differs from its
template. So a template that works is kept, until one of the mounter's own settings changes.
*/}}
{{- $settings := list .Values.mounter .Values.external .Values.imagePullSecrets $sockets $csi.cacheDir | toJson | sha256sum }}
{{- $live := lookup "apps/v1" "DaemonSet" .Release.Namespace (print .Release.Name "-mounter") }}
{{- $liveSettings := dig "metadata" "annotations" "checksum/settings" (.Values.mounter.image | default $settings) $live }}
{{- $isKept := and (dig "status" "numberReady" 0 $live) (eq $liveSettings $settings) }}
{{- range $component, $directory := dict "node" $kubelet "mounter" (print $kubelet "/plugins") }}
{{- $this := list $ $component }}
{{- $isMounter := eq $component "mounter" }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $.Release.Name }}-{{ $component }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ include "gfs.labels" $this }}
  {{- if $isMounter }}
  annotations: {checksum/settings: {{ quote $settings }}}
  {{- end }}
spec:
  {{- if $isMounter }}
  # The node's mounts end with this pod. The driver upgrades them in place instead.
  updateStrategy: {type: OnDelete}
  {{- end }}
  selector: {matchLabels: {{ include "gfs.labels" $this }}}
  {{- if and $isMounter $isKept }}
  template: {{ toJson $live.spec.template }}
  {{- else }}
  template:
    metadata:
      labels: {{ include "gfs.labels" $this }}
      # The node's pods need their volumes until they have ended.
      annotations: {cluster-autoscaler.kubernetes.io/enable-ds-eviction: "false"}
    spec:
      {{- include "gfs.pod" $this | nindent 6 }}
      {{- if $isMounter }}
      # A mount reads the groups of its callers from /proc.
      hostPID: true
      # The mounts then get time to store their data.
      terminationGracePeriodSeconds: {{ add $grace 30 }}
      {{- end }}
      containers:
        - name: {{ $component }}
          {{- include "gfs.container" $this | nindent 10 }}
          command:
            - gfs-csi
            - --role={{ $component }}
            - --mounter={{ $sockets.mounter }}
            - --node=$(NODE)
            {{- if $isMounter }}
            - --grace-s={{ $grace }}
            {{- else }}
            - --endpoint={{ $sockets.node }}
            - --name={{ $csi.name }}
            - {{ print "--root=" (clean $csi.root) | quote }}
            {{- end }}
            {{- include "gfs.args" (get $.Values $component) | nindent 12 }}
          readinessProbe: {exec: {command: [test, -S, {{ get $sockets $component }}]}, timeoutSeconds: 5}
          volumeMounts:
            - {name: kubelet, mountPath: {{ $directory }}, mountPropagation: Bidirectional}
            - {name: secret, mountPath: /secret}
            - {name: credential, mountPath: /credential}
            {{- if and $isMounter $csi.cacheDir }}
            - {name: cache, mountPath: {{ quote $csi.cacheDir }}}
            {{- end }}
      {{- include "gfs.driverCredential" (append $this "node") | nindent 6 }}
        - {name: kubelet, hostPath: {path: {{ $directory }}, type: Directory}}
        {{- if and $isMounter $csi.cacheDir }}
        - {name: cache, hostPath: {path: {{ quote $csi.cacheDir }}, type: DirectoryOrCreate}}
        {{- end }}
  {{- end }}
{{- end }}
{{- end }}
