{{- if not (has (int .Values.master.replicas) (list 3 5 7 9)) }}
{{- fail "master.replicas must be 3, 5, 7 or 9" }}
{{- end }}
{{- if not (has .Values.antiAffinity (list "required" "preferred")) }}
{{- fail "antiAffinity must be required or preferred" }}
{{- end }}
{{- if and .Values.external.insecure (not .Values.external.masters) }}
{{- fail "external.insecure needs external.masters" }}
{{- end }}
{{- if has .Release.Name (list .Values.master.storageClass .Values.chunkserver.storageClass) }}
{{- fail "the servers cannot store their data on this release's own storageClass" }}
{{- end }}
{{- if not (kindIs "string" .Values.image) }}
{{- fail "image must be one string, such as registry.example.com/gfs:1" }}
{{- end }}
{{- if not (kindIs "string" (.Values.storageClass.parameters.mode | default "")) }}
{{- fail "quote storageClass.parameters.mode, or YAML converts it to decimal" }}
{{- end }}
{{- $first := include "gfs.masters" . | splitList "," | first }}
{{- if and (not .Values.external.masters) (gt (len $first) 63) }}
{{- fail (print $first " exceeds 63 characters; choose a shorter release name or namespace") }}
{{- end }}
