{{- if .Values.certificates.issuerRef -}}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ .Release.Name }}
spec:
  secretName: {{ .Release.Name }}-tls
  issuerRef: {{ toJson .Values.certificates.issuerRef }}
  duration: {{ mul .Values.certificates.days 24 }}h
  # A common name can log in as the role of that name, so this one is no role's.
  commonName: {{ .Release.Name }} node
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  ipAddresses: [127.0.0.1]
  dnsNames: {{- include "nodedb.hosts" . | splitList " " | toYaml | nindent 4 }}
{{- end }}
