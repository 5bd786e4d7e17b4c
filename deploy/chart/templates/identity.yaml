{{- $name := .Release.Name -}}
apiVersion: v1
kind: ConfigMap
metadata:
  # The Job of this name writes the key cluster-id, which applying this again leaves alone. From
  # then on, pods that have lost their volumes create no new cluster.
  name: {{ $name }}-identity
  annotations: {helm.sh/resource-policy: keep}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-identity
  {{- with and .Values.restore.location .Values.serviceAccountAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-identity
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-identity], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-identity
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-identity}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-identity}
---
{{ include "nodedb.job" (list . "identity" "post-install,post-upgrade" 0) }}
      containers:
        - name: pin
          {{- include "nodedb.container" . | nindent 10 }}
          command:
            - nodedb-pin-identity
            - http://{{ $name }}:6480
            - https://kubernetes.default.svc/api/v1/namespaces/$(NAMESPACE)/configmaps/{{ $name }}-identity
            - /var/run/secrets/kubernetes.io/serviceaccount
          env:
            {{- include "nodedb.apiServerCa" . | nindent 12 }}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
