{{/* What the specs of all pods share. */}}
{{- define "nodedb.pod" -}}
automountServiceAccountToken: true
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # Or every start of a pod would open the store's private files to the group.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* What all containers share. */}}
{{- define "nodedb.container" -}}
image: {{ .Values.image }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* A Job up to its containers. Takes the root, the name's suffix, the hooks and their weight. */}}
{{- define "nodedb.job" -}}
{{- $root := first . -}}
{{- $name := printf "%s-%s" $root.Release.Name (index . 1) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
{{- if $root.Values.helmHooks }}
  annotations:
    helm.sh/hook: {{ index . 2 }}
    helm.sh/hook-weight: {{ index . 3 | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
{{- else }}
spec:
  # A Job cannot be changed, so it must be gone before this file is applied with a newer image.
  ttlSecondsAfterFinished: 0
  # It never gives up, because a failed Job would be removed too, unseen.
  backoffLimit: 2147483647
{{- end }}
  template:
    metadata:
      labels: {app: {{ $name }}, job-of: {{ $root.Release.Name -}} }
    spec:
      restartPolicy: {{ ternary "Never" "OnFailure" $root.Values.helmHooks }}
      serviceAccountName: {{ $root.Release.Name }}-identity
      terminationGracePeriodSeconds: 1
      {{- include "nodedb.pod" $root | nindent 6 }}
{{- end }}

{{- define "nodedb.apiServerCa" -}}
- name: API_SERVER_CA
  valueFrom:
    configMapKeyRef: {name: {{ .Release.Name }}-api-server, key: ca.crt, optional: true}
{{- end }}

{{/* The variables with which a Job logs in as the superuser. */}}
{{- define "nodedb.login" -}}
- name: NODEDB_URL
  value: postgresql://nodedb@{{ .Release.Name }}-client:6432/nodedb?sslmode=verify-full&sslrootcert=/authority/ca.crt
- name: PGPASSWORD
  valueFrom:
    secretKeyRef: {name: {{ .Release.Name }}-secrets, key: superuser-password}
{{- end }}

{{- define "nodedb.authorityVolume" -}}
- name: authority
  secret:
    secretName: {{ .Release.Name }}-{{ empty .Values.certificates.issuerRef | ternary "secrets" "tls" }}
    defaultMode: 0440
    items: [{key: ca.crt, path: ca.crt}]
{{- end }}

{{/* A value as text. Helm reads numbers as floats, and would print large ones with an exponent. */}}
{{- define "nodedb.text" -}}
{{ kindIs "string" . | ternary . (toJson .) }}
{{- end }}
