{{/* A pod's access to a repository. Each takes .Values.backup or .Values.restore, and continues a list. */}}

{{- define "nodedb.repositoryEnv" }}
            {{- if .passphraseSecret }}
            - {name: NODEDB_BACKUP_PASSPHRASE_FILE, value: /encryption/passphrase}
            {{- else if .keySecret }}
            - {name: NODEDB_BACKUP_KEY_FILE, value: /encryption/backup.key}
            {{- end }}
          {{- with .credentialsSecret }}
          envFrom:
            - secretRef: {name: {{ quote . -}} }
          {{- end }}
{{- end }}

{{- define "nodedb.repositoryMounts" }}
            {{- if or .passphraseSecret .keySecret }}
            - {name: encryption, mountPath: /encryption, readOnly: true}
            {{- end }}
            {{- if .sharedClaim }}
            - {name: backups, mountPath: /backups}
            {{- end }}
{{- end }}

{{- define "nodedb.repositoryVolumes" }}
        {{- with or .passphraseSecret .keySecret }}
        - name: encryption
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- with .sharedClaim }}
        - name: backups
          persistentVolumeClaim: {claimName: {{ quote . -}} }
        {{- end }}
{{- end }}
