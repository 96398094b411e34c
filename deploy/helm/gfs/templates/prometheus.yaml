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
  {{- /* Each metric is limited to this PodMonitor's job, so that releases do not mix. */}}
  {{- $rules := .Files.Get "files/gfs.rules.yaml" | fromYaml }}
  {{- $limited := printf "${0}{job=\"%s/%s\"}" .Release.Namespace .Release.Name }}
  {{- range $rules.groups }}
  {{- range .rules }}
  {{- $_ := set . "expr" (regexReplaceAll "gfs_\\w+" .expr $limited | replace "}{" ",") }}
  {{- end }}
  {{- end }}
  {{- toYaml $rules | nindent 2 }}
{{- end }}
