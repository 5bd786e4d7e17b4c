{{- /* What exists is looked up and kept, and outlives the release as the volumes do. */ -}}
{{- if not .Values.existingSecret }}
{{- $name := .Release.Name }}
{{- $present := lookup "v1" "Secret" .Release.Namespace (print $name "-secrets") }}
{{- $fresh := dict "cluster-secret" (randAlphaNum 48 | b64enc) "superuser-password" (randAlphaNum 32 | b64enc) }}
{{- $data := merge (dig "data" dict $present) $fresh }}
{{- $hosts := include "nodedb.hosts" . }}
{{- $request := list $hosts .Values.certificates.days .Values.certificates.generation | toJson | sha256sum }}

{{- if not .Values.certificates.issuerRef }}
{{- $authority := lookup "v1" "Secret" .Release.Namespace (print $name "-authority") }}
{{- if $authority }}
  {{- $authority = buildCustomCert (index $authority.data "tls.crt") (index $authority.data "tls.key") }}
{{- else if $present }}
  {{- fail (printf "the secret %s-secrets exists without %s-authority, and running nodes would refuse a new authority: set existingSecret, or keep certificates.issuerRef" $name $name) }}
{{- else }}
  {{- $authority = genCA (print $name " authority") 7300 }}
{{- end }}
{{- if ne $request (dig "metadata" "annotations" "issued-for" "" $present) }}
  {{- $pair := genSignedCert (print $name " node") (list "127.0.0.1") (splitList " " $hosts | uniq) (int .Values.certificates.days) $authority }}
  {{- $data = mergeOverwrite $data (dict "ca.crt" (b64enc $authority.Cert) "tls.crt" (b64enc $pair.Cert) "tls.key" (b64enc $pair.Key)) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  # No pod mounts the authority's key.
  name: {{ $name }}-authority
  annotations: {helm.sh/resource-policy: keep}
data:
  tls.crt: {{ b64enc $authority.Cert }}
  tls.key: {{ b64enc $authority.Key }}
---
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-secrets
  annotations:
    helm.sh/resource-policy: keep
    issued-for: {{ quote $request }}
data: {{- toYaml $data | nindent 2 }}
{{- end }}
