{{- if and (not .Values.external.masters) .Values.s3.replicas }}
{{- $this := list . "s3" }}
apiVersion: v1
kind: Service
metadata: {{ include "gfs.metadata" $this }}
spec:
  type: {{ .Values.s3.serviceType }}
  selector: {{ include "gfs.labels" $this }}
  ports: [{name: s3, port: 7490}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {{ include "gfs.metadata" $this }}
spec:
  replicas: {{ .Values.s3.replicas }}
  strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}
  selector: {matchLabels: {{ include "gfs.labels" $this }}}
  template:
    metadata: {labels: {{ include "gfs.labels" $this }}}
    spec:
      {{- include "gfs.pod" $this | nindent 6 }}
      {{- include "gfs.antiAffinity" (append $this "preferred") | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.s3.drainSeconds 30 }}
      containers:
        - name: s3
          {{- include "gfs.container" $this | nindent 10 }}
          command:
            - gfs-s3
            - --listen=[::]:7490
            - --http=[::]:7491
            {{- if .Values.s3.tlsSecret }}
            - --tls-certificate=/tls/tls.crt
            - --tls-key=/tls/tls.key
            {{- end }}
            {{- include "gfs.args" .Values.s3 | nindent 12 }}
          ports: [{name: s3, containerPort: 7490}, {name: http, containerPort: 7491}]
          {{- include "gfs.probes" . | nindent 10 }}
          lifecycle: {preStop: {exec: {command: [sleep, {{ quote .Values.s3.drainSeconds }}]}}}
          volumeMounts:
            - {name: credential, mountPath: /credential}
            {{- if .Values.s3.tlsSecret }}
            - {name: tls, mountPath: /tls}
            {{- end }}
      volumes:
        - {name: credential, {{ include "gfs.secret" $this }}}
        {{- with .Values.s3.tlsSecret }}
        - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 288}}
        {{- end }}
---
{{ include "gfs.disruptionBudget" $this }}
{{- end }}
