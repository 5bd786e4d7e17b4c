{{- if .Values.monitoring.serviceMonitor -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector:
    matchLabels: {app: {{ .Release.Name }}, metrics: "true"}
  endpoints:
    - {port: http, path: /metrics, interval: {{ .Values.monitoring.interval -}} }
{{- end }}
