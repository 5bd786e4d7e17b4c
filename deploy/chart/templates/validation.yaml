{{- /* Refuses values that cannot work. values.schema.json has checked their names and types. */ -}}

{{- define "nodedb.bytes" -}}
{{- $text := include "nodedb.text" . -}}
{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $unit := regexFind "[A-Za-z]*$" $text -}}
{{ mulf (trimSuffix $unit $text) (get $units $unit) | int64 }}
{{- end -}}

{{- /* Each of the following prints one line for each fault. */ -}}

{{- define "nodedb.sizeFaults" }}
{{- $replicas := int .Values.replicas }}
{{- $factor := dig "replication_factor" .Values.replicationFactor .Values.clusterSettings | int }}
{{- if lt $replicas 3 }}
replicas is {{ $replicas }}, but it takes 3 nodes to keep a majority while one restarts
{{- else if gt $replicas (include "nodedb.replicasMax" . | int) }}
replicas is {{ $replicas }}, but the certificate names only {{ include "nodedb.replicasMax" . }} pods
{{- else if gt $factor $replicas }}
a replication factor of {{ $factor }} needs as many nodes, but replicas is {{ $replicas }}
{{- end }}
{{- range list $factor (int .Values.replicationFactor) | uniq }}
{{- if or (lt . 3) (gt . 7) }}
the replication factor is {{ . }}, but must be 3 to 7: with fewer copies, one lost volume loses a majority
{{- end }}
{{- end }}
{{- if lt (include "nodedb.bytes" .Values.storage.size | int64) 1000000000 }}
storage.size is below 1G, which the log and the disk reserve would nearly fill
{{- end }}
{{- with dig "limits" "memory" "" .Values.resources }}
{{- $limit := include "nodedb.bytes" . | int64 }}
{{- if lt $limit (mul 536870912 (max 1 (int $.Values.nodeSettings.processes))) }}
resources.limits.memory is {{ . }}, but each process needs 512Mi
{{- else if lt $limit (dig "requests" "memory" 0 $.Values.resources | include "nodedb.bytes" | int64) }}
resources.requests.memory is above resources.limits.memory
{{- else if lt $limit (int64 $.Values.nodeSettings.memory_bytes) }}
nodeSettings.memory_bytes is above resources.limits.memory, so the container would be killed
{{- end }}
{{- end }}
{{- end }}

{{- define "nodedb.settingFaults" }}
{{- range $kind, $allowed := .Files.Get "settings.yaml" | fromYaml }}
{{- range $key, $_ := get $.Values $kind }}
{{- if not (has $key $allowed) }}
{{ $kind }}.{{ $key }} is unknown or managed by the chart; these may be set: {{ join ", " $allowed }}
{{- end }}
{{- end }}
{{- end }}
{{- range $key, $value := .Values.nodeSettings }}
{{- if and (regexMatch "_(bytes|seconds|connections|workers)$" $key) (not (include "nodedb.text" $value | regexMatch "^[0-9]+$")) }}
nodeSettings.{{ $key }} must be a whole number without a unit
{{- end }}
{{- end }}
{{- $needed := 30 }}
{{- range $key, $default := dict "drain_unready_seconds" 5 "drain_connections_seconds" 0 "drain_seconds" 30 "drain_leases_seconds" 5 }}
{{- $needed = add $needed (dig $key $default $.Values.nodeSettings) }}
{{- end }}
{{- if lt (int .Values.terminationGracePeriodSeconds) $needed }}
terminationGracePeriodSeconds must be at least {{ $needed }}, or a node may be killed while it drains
{{- end }}
{{- end }}

{{- define "nodedb.repositoryFaults" }}
{{- $places := list }}
{{- range $kind, $repository := pick .Values "backup" "restore" }}
{{- if hasPrefix "/" .location }}
{{- $places = append $places (print .sharedClaim (clean .location)) }}
{{- if not (and .sharedClaim (regexMatch "^/backups(/|$)" (clean .location))) }}
{{ $kind }}.location is a folder that the pods do not share: use s3://, or set {{ $kind }}.sharedClaim and a folder below /backups
{{- end }}
{{- else if regexMatch "^s3://[^/?]+" .location }}
{{- $places = append $places (print (splitList "?" .location | first | clean) (regexFind "endpoint=[^&]*" .location)) }}
{{- else if .location }}
{{ $kind }}.location must be s3://BUCKET/PREFIX or a folder below /backups
{{- else if or .credentialsSecret .passphraseSecret .keySecret .sharedClaim }}
{{ $kind }}.location is missing, so there would be no {{ $kind }}
{{- end }}
{{- if and .passphraseSecret .keySecret }}
{{ $kind }} has a passphraseSecret and a keySecret, but a repository has only one of them
{{- end }}
{{- end }}
{{- if ne (len $places) (len (uniq $places)) }}
backup.location is the same as restore.location, but a repository belongs to one cluster: choose another prefix
{{- end }}
{{- if and .Values.backup.stop .Values.backup.location }}
backup.stop contradicts backup.location
{{- end }}
{{- with .Values.backup.sharedClaim }}
{{- with lookup "v1" "PersistentVolumeClaim" $.Release.Namespace . }}
{{- if not (has "ReadWriteMany" .spec.accessModes) }}
backup.sharedClaim is not ReadWriteMany, so the pods cannot share it
{{- end }}
{{- end }}
{{- end }}
{{- if not (regexMatch `^(|@(hourly|daily|weekly|monthly|yearly)|\S+( +\S+){4})$` .Values.backup.schedule) }}
backup.schedule must be five fields of cron, @hourly, @daily, @weekly, @monthly or @yearly
{{- end }}
{{- end }}

{{- define "nodedb.accessFaults" }}
{{- with .Values.application }}
{{- if or .database .role .passwordSecret }}
{{- range $key, $value := pick . "database" "role" }}
{{- if not (regexMatch `^\w[\w-]{0,62}$` $value) }}
application.{{ $key }} must be a name of 1 to 63 letters, digits, hyphens and underscores
{{- else if regexMatch "^(nodedb|public|template[01]|pg_.*)$" $value }}
application.{{ $key }} is {{ $value }}, which belongs to the system
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.certificates }}
{{- if and .issuerRef (not .issuerRef.name) }}
certificates.issuerRef needs a name
{{- end }}
{{- if and (ne (int .generation) 1) (or .issuerRef $.Values.existingSecret) }}
certificates.generation renews only a certificate that the chart makes
{{- end }}
{{- if and .extraNames $.Values.existingSecret (not .issuerRef) }}
certificates.extraNames cannot change the certificate of an existingSecret
{{- end }}
{{- end }}
{{- if not .Values.helmHooks }}
{{- if or (not .Values.existingSecret) (and .Values.application.database (not .Values.application.passwordSecret)) }}
without helmHooks, each rendering would make new secrets: set existingSecret, and application.passwordSecret if there is an application
{{- end }}
{{- end }}
{{- if and .Values.networkPolicy.enabled .Values.monitoring.serviceMonitor (not .Values.networkPolicy.httpFrom) }}
the network policy would keep Prometheus out: name it in networkPolicy.httpFrom
{{- end }}
{{- end }}

{{- define "nodedb.nameFaults" }}
{{- if not (regexMatch `^(localhost|[^/]*[.:][^/]*)/\S+$` .Values.image) }}
image must name your build with its registry's host, as in registry.example.com/nodedb:{{ .Chart.AppVersion }}; a bare name would be pulled from a public registry
{{- end }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" .Release.Name) }}
the release's name becomes a host name, so it must begin with a letter, and have no dots and at most 52 characters
{{- end }}
{{- end }}

{{- define "nodedb.changeFaults" }}
{{- $managed := lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-identity") | dig "data" "settings" "" }}
{{- if and (contains "backup_location" $managed) (not .Values.backup.location) (not .Values.backup.stop) }}
backup.location is missing, which would end this cluster's backups: give it again, or set backup.stop
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- if not (lookup "v1" "Secret" $.Release.Namespace (print $.Release.Name "-secrets")) }}
the secret {{ $.Release.Name }}-secrets is gone, and running nodes would refuse a new one: recreate it from /secrets in a pod
{{- end }}
{{- if and $.Release.IsInstall (gt (int .spec.replicas) (int $.Values.replicas)) }}
the existing StatefulSet has {{ .spec.replicas }} replicas: take it over with as many, and shrink it afterwards
{{- end }}
{{- $claim := (first .spec.volumeClaimTemplates).spec }}
{{- if ne (include "nodedb.bytes" $claim.resources.requests.storage) (include "nodedb.bytes" $.Values.storage.size) }}
storage.size must stay {{ $claim.resources.requests.storage }} in this StatefulSet: enlarge the claims themselves
{{- end }}
{{- if ne (default "" $claim.storageClassName) $.Values.storage.className }}
storage.className cannot change in an existing StatefulSet
{{- end }}
{{- end }}
{{- end }}

{{- $faults := "" }}
{{- range list "name" "size" "setting" "repository" "access" "change" }}
{{- $faults = print $faults (include (printf "nodedb.%sFaults" .) $) }}
{{- end }}
{{- with $faults }}{{ fail (print "these values cannot work:" (replace "\n" "\n- " .)) }}{{ end }}
