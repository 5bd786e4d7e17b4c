{{- $name := .Release.Name -}}
{{- $application := .Values.application -}}
{{- $settings := dict -}}
{{- range $key, $value := .Values.clusterSettings -}}
  {{- $_ := set $settings $key (include "nodedb.text" $value) -}}
{{- end -}}
{{- if .Values.backup.location -}}
  {{- range $key, $value := pick .Values.backup "location" "schedule" "retention" -}}
    {{- $_ := set $settings (print "backup_" $key) (include "nodedb.text" $value) -}}
  {{- end -}}
{{- end -}}
{{- /* As a hook it always runs, to reset the settings that the values have lost. */ -}}
{{- if or .Values.helmHooks $settings $application.database .Values.restore.location -}}
{{ include "nodedb.job" (list . "setup" "post-install,post-upgrade" 1) }}
      containers:
        - name: setup
          {{- include "nodedb.container" . | nindent 10 }}
          command: [python, -m, nodedb.cli.kubernetes, setup, {{ $name }}]
          args:
            - {{ dict "replicas" .Values.replicas "settings" $settings "database" $application.database "role" $application.role "restore_from" .Values.restore.location "restore_at" .Values.restore.at | toJson | quote }}
          env:
            {{- include "nodedb.apiServerCa" . | nindent 12 }}
            {{- include "nodedb.login" . | nindent 12 }}
            {{- if $application.database }}
            - name: APPLICATION_PASSWORD
              valueFrom:
                secretKeyRef: {name: {{ $application.passwordSecret | default (print $name "-app") | quote }}, key: password}
            {{- end }}
            {{- include "nodedb.repositoryEnv" .Values.restore }}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
          volumeMounts:
            - {name: authority, mountPath: /authority, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- include "nodedb.repositoryMounts" .Values.restore }}
      volumes:
        {{- include "nodedb.authorityVolume" . | nindent 8 }}
        - name: tmp
          emptyDir: {sizeLimit: {{ .Values.storage.temporarySize -}} }
        {{- include "nodedb.repositoryVolumes" .Values.restore }}
{{- end }}
