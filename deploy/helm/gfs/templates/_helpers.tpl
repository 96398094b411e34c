{{/* Most of these take a list: the root context, a component's name, and perhaps more. */}}

{{- define "gfs.labels" -}}
{app.kubernetes.io/name: gfs, app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}, app.kubernetes.io/component: {{ index . 1 }}}
{{- end }}

{{- define "gfs.metadata" -}}
{name: {{ (first .).Release.Name }}-{{ index . 1 }}, namespace: {{ (first .).Release.Namespace | quote }}, labels: {{ include "gfs.labels" . }}}
{{- end }}

{{- define "gfs.masterDomain" -}}
{{ .Release.Name }}-master.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "gfs.masters" -}}
{{- if .Values.external.masters }}
{{- join "," .Values.external.masters }}
{{- else }}
{{- range $i := until (int .Values.master.replicas) }}
{{- if $i }},{{ end }}{{ $.Release.Name }}-master-{{ $i }}.{{ include "gfs.masterDomain" $ }}:7400
{{- end }}
{{- end }}
{{- end }}

{{- define "gfs.pod" -}}
{{- $values := (first .).Values }}
{{- $component := index . 1 -}}
enableServiceLinks: false
imagePullSecrets: {{ toJson $values.imagePullSecrets }}
{{- range $key, $value := pick (get $values $component) "nodeSelector" "tolerations" "priorityClassName" }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- if has $component (list "controller" "credentials") }}
serviceAccountName: {{ (first .).Release.Name }}-{{ $component }}
{{- else }}
automountServiceAccountToken: false
{{- end }}
securityContext:
{{- if has $component (list "node" "mounter") }}
  runAsUser: 0
  runAsGroup: 0
{{- else }}
  runAsNonRoot: true
  runAsUser: 7400
  runAsGroup: 7400
  fsGroup: 7400
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}
{{- end }}

{{/* The third item is "required" or "preferred". */}}
{{- define "gfs.antiAffinity" -}}
{{- $term := printf "{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: %s}}" (include "gfs.labels" .) -}}
affinity:
  podAntiAffinity:
  {{- if eq (last .) "required" }}
    requiredDuringSchedulingIgnoredDuringExecution: [{{ $term }}]
  {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ $term }}}]
  {{- end }}
{{- end }}

{{- define "gfs.unprivileged" -}}
{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{- define "gfs.container" -}}
{{- $values := (first .).Values -}}
image: {{ (get $values (last .)).image | default $values.image | quote }}
imagePullPolicy: {{ $values.imagePullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
resources: {{ (get $values (last .)).resources | default dict | toJson }}
{{- if has (last .) (list "node" "mounter") }}
securityContext: {privileged: true, readOnlyRootFilesystem: true}
{{- else }}
securityContext: {{ include "gfs.unprivileged" . }}
{{- end }}
env:
  - {name: GFS_MASTER, value: {{ include "gfs.masters" (first .) | quote }}}
  - {name: GFS_CREDENTIAL, value: {{ ternary "" "/credential/credential" $values.external.insecure | quote }}}
  - {name: RELEASE, value: {{ (first .).Release.Name | quote }}}
  - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
  - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
{{- end }}

{{/* Takes a component's values. */}}
{{- define "gfs.args" -}}
- --credential=$(GFS_CREDENTIAL)
{{- range .args }}
- {{ kindIs "float64" . | ternary (toJson .) . | quote }}
{{- end }}
{{- end }}

{{/* A volume's source. 288 is the mode 0440. */}}
{{- define "gfs.secret" -}}
secret: {secretName: {{ (first .).Release.Name }}-{{ last . }}, defaultMode: 288, optional: {{ (first .).Values.external.insecure }}}
{{- end }}

{{/*
The credential of a pod of the driver; the third item names its Secret. The caller continues the list
of volumes. A self-renewing credential, which a cluster outside may issue, needs a writable copy.
*/}}
{{- define "gfs.driverCredential" -}}
initContainers:
  - name: credential
    {{- include "gfs.container" (initial .) | nindent 4 }}
    command:
      - sh
      - -ec
      - |
        if grep -qs 'BEGIN GFS RENEWAL' /secret/credential; then
            install -m 600 /secret/credential /credential/
            gfsctl ca renew /credential/credential || echo "the driver will try again"
        else
            ln -sf /secret/credential /credential/
        fi
    volumeMounts: [{name: secret, mountPath: /secret}, {name: credential, mountPath: /credential}]
volumes:
  - {name: secret, {{ include "gfs.secret" . }}}
  - {name: credential, emptyDir: {medium: Memory}}
{{- end }}

{{/* Loading the data can take long, and a restart would only repeat it, so a start may take a week. */}}
{{- define "gfs.probes" -}}
startupProbe: {httpGet: {path: /healthz, port: http}, timeoutSeconds: 5, periodSeconds: 2, failureThreshold: 302400}
livenessProbe: {httpGet: {path: /healthz, port: http}, timeoutSeconds: 5, periodSeconds: 10, failureThreshold: 6}
{{- if eq (toString .) "chunkserver" }}
{{- /* The disruption budget counts ready pods, so it lets no further one go until repair has caught up. */}}
readinessProbe: {httpGet: {path: /ok-to-stop, port: http}, timeoutSeconds: 5, periodSeconds: 5}
{{- else }}
readinessProbe: {httpGet: {path: /readyz, port: http}, timeoutSeconds: 5, periodSeconds: 5}
{{- end }}
{{- end }}

{{- define "gfs.disruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{ include "gfs.metadata" . }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ include "gfs.labels" . }}}
{{- end }}

{{/* A ServiceAccount, bound to the Role of the same name. */}}
{{- define "gfs.account" -}}
{{- $name := printf "%s-%s" (first .).Release.Name (last .) -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{ include "gfs.metadata" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ include "gfs.metadata" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ (first .).Release.Namespace | quote }}}]
{{- end }}
