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
{{- if not (and (kindIs "string" .Values.image) .Values.image) }}
{{- fail "image must name the image of `make image` in one string, such as registry.example.com/gfs:1" }}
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
{{- /* A value that is left out of an upgrade changes too. Each remedy deletes what shows the old one. */}}
{{- $remedy := print "if you mean it, first run: kubectl -n " .Release.Namespace " delete" }}
{{- $masters := lookup "apps/v1" "StatefulSet" .Release.Namespace (print .Release.Name "-master") }}
{{- if and $masters .Values.external.masters }}
{{- fail (printf "external.masters would stop this release's servers; %s statefulset/%s-master" $remedy .Release.Name) }}
{{- end }}
{{- with lookup "apps/v1" "Deployment" .Release.Namespace (print .Release.Name "-controller") }}
{{- $driver := first .spec.template.spec.containers }}
{{- $hasOwnCluster := contains (include "gfs.masterDomain" $) (first $driver.env).value }}
{{- $changed := "" }}
{{- range $volume := (lookup "v1" "PersistentVolume" "" "").items }}
{{- $csi := $volume.spec.csi | default dict }}
{{- if and $volume.spec.claimRef (has (print "--name=" $csi.driver) $driver.command) }}
{{- if not $.Values.csi.enabled }}
{{- $changed = "csi.enabled" }}
{{- else if ne $csi.driver $.Values.csi.name }}
{{- $changed = "csi.name" }}
{{- else if not (or $hasOwnCluster $.Values.external.masters) }}
{{- $changed = "external.masters" }}
{{- else if not (or (hasPrefix "/" $csi.volumeHandle) (has (print "--root=" (clean $.Values.csi.root)) $driver.command)) }}
{{- $changed = "csi.root" }}
{{- end }}
{{- if $changed }}
{{- fail (printf "changing %s would cut off the volume %s; keep the value, or %s deployment/%s-controller" $changed $volume.metadata.name $remedy $.Release.Name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- /*
Kubernetes replaces no mounter, and a master only when the one before is ready, which takes a group.
An upgrade therefore cannot repair pods that never start, as after a wrong first image.
*/}}
{{- $pods := (lookup "v1" "Pod" .Release.Namespace "").items }}
{{- $longAgo := dateInZone "2006-01-02T15:04:05Z" (dateModify "-2m" now) "UTC" }}
{{- $stuck := list }}
{{- range $component, $kind := dict "master" "statefulset" "mounter" "daemonset" }}
{{- $labels := include "gfs.labels" (list $ $component) | fromYaml }}
{{- $image := (get $.Values $component).image | default $.Values.image }}
{{- $isStuck := false }}
{{- $isInUse := false }}
{{- range $pod := $pods }}
{{- if deepEqual $labels (pick ($pod.metadata.labels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component") }}
{{- if eq $pod.status.phase "Pending" }}
{{- $isStuck = or $isStuck (ne (first $pod.spec.containers).image $image) (lt $pod.metadata.creationTimestamp $longAgo) }}
{{- else }}
{{- $isInUse = or $isInUse (eq $component "mounter") (dig "ready" false (first ($pod.status.containerStatuses | default (list dict)))) }}
{{- end }}
{{- end }}
{{- end }}
{{- if and $.Release.IsUpgrade $isStuck (not $isInUse) }}
{{- $stuck = append $stuck (printf "%s/%s-%s" $kind $.Release.Name $component) }}
{{- end }}
{{- end }}
{{- with $stuck }}
{{- fail (printf "an upgrade would not replace the pods that have not started; this keeps all data, so run it first: kubectl -n %s delete --cascade=foreground %s" $.Release.Namespace (join " " .)) }}
{{- end }}
