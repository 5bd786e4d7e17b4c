{{- define "nodedb.replicasMax" }}64{{ end }}

{{/*
The names in the nodes' certificate, separated by blanks; deploy/kubernetes/host-names prints the
same. Every pod that may ever exist is listed, because OpenSSL does not match *.NAME.
*/}}
{{- define "nodedb.hosts" -}}
{{- $name := .Release.Name -}}
{{- $namespace := .Release.Namespace -}}
{{- $hosts := list "localhost" -}}
{{- range list "" (printf ".%s" $namespace) (printf ".%s.svc" $namespace) (printf ".%s.svc.%s" $namespace .Values.clusterDomain) -}}
  {{- $hosts = concat $hosts (list (print $name "-client" .) (print $name "-eventual" .)) -}}
  {{- if . }}{{ $hosts = append $hosts (print "*." $name .) }}{{ end -}}
{{- end -}}
{{- range include "nodedb.replicasMax" . | int | until -}}
  {{- $hosts = append $hosts (printf "%s-%d.%s" $name . $name) -}}
{{- end -}}
{{ concat $hosts .Values.certificates.extraNames | join " " }}
{{- end }}
