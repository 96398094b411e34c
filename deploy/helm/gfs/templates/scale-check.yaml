{{- if not .Values.external.masters }}
{{- $admin := list . "admin" }}
{{- $labels := include "gfs.labels" (list . "scale-check") }}
{{- /* A rollback, and the output of `helm template`, may meet any number of servers. */}}
{{- $hooks := "pre-rollback" }}
{{- range list "master" "chunkserver" }}
{{- $live := lookup "apps/v1" "StatefulSet" $.Release.Namespace (print $.Release.Name "-" .) }}
{{- if or (not $live) (gt (int $live.spec.replicas) (int (get $.Values .).replicas)) }}
{{- $hooks = "pre-rollback,pre-upgrade" }}
{{- end }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-scale-check
  namespace: {{ quote .Release.Namespace }}
  labels: {{ $labels }}
  annotations:
    helm.sh/hook: {{ $hooks }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 900
  # Helm does not uninstall a hook. Older versions do not print its log, so it stays for a moment.
  ttlSecondsAfterFinished: 120
  template:
    metadata: {labels: {{ $labels }}}
    spec:
      {{- include "gfs.pod" $admin | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: scale-check
          {{- include "gfs.container" $admin | nindent 10 }}
          command:
            - bash
            - -c
            - |
              {{- .Files.Get "files/scale-check.sh" | trim | nindent 14 }}
            - scale-check
            - {{ quote .Release.Namespace }}
            - {{ quote .Values.master.replicas }}
            - {{ quote .Values.chunkserver.replicas }}
          volumeMounts: [{name: credential, mountPath: /credential}]
      volumes:
        - {name: credential, secret: {secretName: {{ .Release.Name }}-admin, defaultMode: 288, optional: true}}
{{- end }}
