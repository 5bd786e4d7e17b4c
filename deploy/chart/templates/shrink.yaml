{{- /*
Decommission the surplus nodes before the StatefulSet changes. Unlike the pods' own hook, this is not
cut short by the grace period, and a refusal stops the upgrade. It is left out of other upgrades,
which have to work on a cluster that is down.
*/ -}}
{{- $present := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "replicas" 0 -}}
{{- if and .Values.helmHooks (gt (int $present) (int .Values.replicas)) -}}
{{ include "nodedb.job" (list . "shrink" "pre-upgrade" 0) }}
      containers:
        - name: shrink
          {{- include "nodedb.container" . | nindent 10 }}
          command: [nodedb, node, shrink, --name={{ .Release.Name }}, --to={{ .Values.replicas }}, --timeout=86400]
          env: {{- include "nodedb.login" . | nindent 12 }}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
          volumeMounts:
            - {name: authority, mountPath: /authority, readOnly: true}
      volumes: {{- include "nodedb.authorityVolume" . | nindent 8 }}
{{- end }}
