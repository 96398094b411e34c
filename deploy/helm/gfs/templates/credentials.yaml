{{- define "gfs.credentialsJob" -}}
{{- $this := list . "credentials" -}}
template:
  metadata: {labels: {{ include "gfs.labels" $this }}}
  spec:
    {{- include "gfs.pod" $this | nindent 4 }}
    restartPolicy: OnFailure
    containers:
      - name: credentials
        {{- include "gfs.container" $this | nindent 8 }}
        command:
          - bash
          - -c
          - |
            {{- .Files.Get "files/credentials.sh" | trim | nindent 12 }}
        volumeMounts: [{name: tmp, mountPath: /tmp}]
    volumes: [{name: tmp, emptyDir: {medium: Memory}}]
{{- end }}

{{- if not .Values.external.masters }}
{{- $this := list . "credentials" }}
{{- $job := include "gfs.credentialsJob" . }}
{{ include "gfs.account" $this }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ include "gfs.metadata" $this }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, patch]
    resourceNames:
      {{- range list "authority" "master" "chunkserver" "s3" "node" "admin" }}
      - {{ $.Release.Name }}-{{ . }}
      {{- end }}
---
# A Job cannot be changed, so its name depends on its contents.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-credentials-{{ sha256sum $job | trunc 8 }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "gfs.labels" $this }}
spec:
  {{- $job | nindent 2 }}
---
apiVersion: batch/v1
kind: CronJob
metadata: {{ include "gfs.metadata" $this }}
spec:
  schedule: {{ quote .Values.credentials.schedule }}
  concurrencyPolicy: Replace
  jobTemplate:
    spec:
      {{- $job | nindent 6 }}
{{- end }}
