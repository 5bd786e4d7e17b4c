{{- with .Values.apiServerCa -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $.Release.Name }}-api-server
data:
  ca.crt: {{ quote . }}
{{- end }}
