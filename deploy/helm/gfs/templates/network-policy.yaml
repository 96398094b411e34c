{{- if .Values.networkPolicy.enabled }}
{{- $ours := dict "matchLabels" (dict "app.kubernetes.io/name" "gfs" "app.kubernetes.io/instance" .Release.Name) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{ include "gfs.metadata" (list . "ingress") }}
spec:
  podSelector: {{ toJson $ours }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7490}]
    - ports: [{port: 7400}, {port: 7401}]
      from: {{ append (.Values.networkPolicy.clients | default list) (dict "podSelector" $ours) | toJson }}
    {{- with .Values.networkPolicy.monitoring }}
    - ports: [{port: 7480}, {port: 7481}, {port: 7491}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
