{{- if not .Values.external.masters }}
{{- $this := list . "admin" }}
apiVersion: apps/v1
kind: Deployment
metadata: {{ include "gfs.metadata" $this }}
spec:
  selector: {matchLabels: {{ include "gfs.labels" $this }}}
  template:
    metadata: {labels: {{ include "gfs.labels" $this }}}
    spec:
      {{- include "gfs.pod" $this | nindent 6 }}
      terminationGracePeriodSeconds: 1
      containers:
        - name: admin
          {{- include "gfs.container" $this | nindent 10 }}
          command: [sleep, infinity]
          volumeMounts:
            - {name: credential, mountPath: /credential}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: credential, {{ include "gfs.secret" $this }}}
        - {name: tmp, emptyDir: {}}
{{- end }}
