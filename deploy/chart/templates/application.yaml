{{- $application := .Values.application -}}
{{- if and $application.database (not $application.passwordSecret) -}}
{{- $name := print .Release.Name "-app" -}}
{{- $password := lookup "v1" "Secret" .Release.Namespace $name | dig "data" "password" "" | b64dec | default (randAlphaNum 32) -}}
{{- $host := printf "%s-client.%s.svc" .Release.Name .Release.Namespace -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  annotations: {helm.sh/resource-policy: keep}
data:
  host: {{ b64enc $host | quote }}
  port: {{ b64enc "6432" | quote }}
  dbname: {{ b64enc $application.database | quote }}
  username: {{ b64enc $application.role | quote }}
  password: {{ b64enc $password | quote }}
  uri: {{ printf "postgresql://%s:%s@%s:6432/%s" $application.role (urlquery $password | replace "+" "%20") $host $application.database | b64enc }}
{{- end }}
