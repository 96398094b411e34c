{{- if and .Values.prometheus.enabled (not .Values.external.masters) }}
{{- $metadata := dict "name" .Release.Name "namespace" .Release.Namespace "labels" .Values.prometheus.labels }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{ toJson $metadata }}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: gfs, app.kubernetes.io/instance: {{ quote .Release.Name }}}}
  podMetricsEndpoints: [{port: http}]
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{ toJson $metadata }}
spec:
  {{- .Files.Get "files/gfs.rules.yaml" | nindent 2 }}
{{- end }}
