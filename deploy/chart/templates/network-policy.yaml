{{- $name := .Release.Name -}}
{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
spec:
  podSelector:
    matchLabels: {app: {{ $name -}} }
  policyTypes: [Ingress]
  ingress:
    # All ports, because each process of a node has its own, for TCP and UDP.
    - from:
        - podSelector:
            matchLabels: {app: {{ $name -}} }
    - from:
        - podSelector:
            matchLabels: {job-of: {{ $name -}} }
      ports: [{port: 6432}, {port: 6480}]
    {{- /* A rule with an empty list would admit everybody. */}}
    {{- with .Values.networkPolicy.sqlFrom }}
    - from: {{ toJson . }}
      ports: [{port: 6432}]
    {{- end }}
    {{- with .Values.networkPolicy.httpFrom }}
    - from: {{ toJson . }}
      ports: [{port: 6480}]
    {{- end }}
{{- end }}
