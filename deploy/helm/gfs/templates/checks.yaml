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
{{- if not (kindIs "string" ((.Values.storageClass.parameters).mode | default "")) }}
{{- fail "quote storageClass.parameters.mode, or YAML converts it to decimal" }}
{{- end }}
{{- if and (eq (int .Values.chunkserver.replicas) 1) (not (regexMatch "--goal|--min-replicas" (join " " .Values.master.args))) }}
{{- fail "files with three replicas cannot be written to one chunkserver; add --goal=1 to master.args" }}
{{- end }}
{{- range list "nodeSelector" "tolerations" }}
{{- if not (deepEqual (get $.Values.node . | default "") (get $.Values.mounter . | default "")) }}
{{- fail (print "node and mounter need the same " . ", because they must run on the same nodes") }}
{{- end }}
{{- end }}
{{- $first := include "gfs.masters" . | splitList "," | first }}
{{- if and (not .Values.external.masters) (gt (len $first) 63) }}
{{- fail (print $first " exceeds 63 characters; choose a shorter release name or namespace") }}
{{- end }}
