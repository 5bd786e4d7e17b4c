{{- $name := .Release.Name -}}
{{- $settings := mergeOverwrite (dict "drain_unready_seconds" 5 "log_format" "json") .Values.nodeSettings -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  # Nodes may start in any order, and the first is ready only with a second.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: {{ $name -}} }
  template:
    metadata:
      labels: {app: {{ $name -}} }
      annotations:
        {{- $scrape := dict "prometheus.io/scrape" "true" "prometheus.io/port" "6480" "prometheus.io/path" "/metrics" }}
        {{- mergeOverwrite $scrape .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      # A restart takes seconds. A pod that is scaled away first hands its replicas over.
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      serviceAccountName: {{ $name }}
      {{- include "nodedb.pod" . | nindent 6 }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: {{ $name -}} }
      {{- if .Values.zones.enabled }}
      topologySpreadConstraints:
        - topologyKey: {{ .Values.zones.label }}
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app: {{ $name -}} }
      {{- end }}
      initContainers:
        # Links, not copies: the kubelet renews what is behind them, and the node notices.
        - name: certs
          {{- include "nodedb.container" . | nindent 10 }}
          command:
            - sh
            - -ec
            - |
              for name in ca.crt cluster-secret superuser-password; do
                ln -sf "/secrets/$name" "/certs/$name"
              done
              pair=$HOSTNAME
              [ -e "/secrets/$pair.crt" ] || pair=tls
              if [ ! -e "/secrets/$pair.crt" ]; then
                echo "the secret has neither tls.crt nor $HOSTNAME.crt" >&2
                exit 1
              fi
              ln -sf "/secrets/$pair.crt" /certs/node.crt
              ln -sf "/secrets/$pair.key" /certs/node.key
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: secrets, mountPath: /secrets, readOnly: true}
            - {name: certs, mountPath: /certs}
        {{- if .Values.zones.enabled }}
        - name: locality
          {{- include "nodedb.container" . | nindent 10 }}
          command: [python, -m, nodedb.cli.kubernetes, locality, $(MACHINE), {{ .Values.zones.label }}, /tmp/locality.toml]
          env:
            {{- include "nodedb.apiServerCa" . | nindent 12 }}
            - name: MACHINE
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
        {{- end }}
      containers:
        - name: nodedb
          {{- include "nodedb.container" . | nindent 10 }}
          args:
            - --join={{ $name }}-0.{{ $name }}:9400,{{ $name }}-1.{{ $name }}:9400,{{ $name }}-2.{{ $name }}:9400
            - --join-budget-seconds=86400
            - --join-retry-max-backoff-secs=2
            - --certs-dir=/certs
            - --cluster-secret-file=/certs/cluster-secret
            - --superuser-password-file=/certs/superuser-password
            - --replication-factor={{ .Values.replicationFactor }}
            {{- range $key, $value := $settings }}
            {{- range kindIs "slice" $value | ternary $value (list $value) }}
            - {{ printf "--%s=%s" (replace "_" "-" $key) (include "nodedb.text" .) | quote }}
            {{- end }}
            {{- end }}
          env:
            {{- include "nodedb.apiServerCa" . | nindent 12 }}
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NODEDB_CLUSTER_ID
              valueFrom:
                configMapKeyRef: {name: {{ $name }}-identity, key: cluster-id, optional: true}
            - {name: NODEDB_CONTAINER, value: kubernetes}
            - {name: NODEDB_REJOIN, value: "true"}
            - {name: NODEDB_ADVERTISE_SQL, value: "$(POD_NAME).{{ $name }}:6432"}
            - {name: NODEDB_ADVERTISE_HTTP, value: "$(POD_NAME).{{ $name }}:6480"}
            - {name: NODEDB_ADVERTISE_RPC, value: "$(POD_NAME).{{ $name }}:9400"}
            # Without the API server, the preStop hook sees by these whether the cluster is stopped.
            - {name: FIRST_PODS, value: "{{ $name }}-0.{{ $name }}:6480 {{ $name }}-1.{{ $name }}:6480 {{ $name }}-2.{{ $name }}:6480"}
            {{- if .Values.ipv6 }}
            - {name: NODEDB_SQL_ADDR, value: "[::]:6432"}
            - {name: NODEDB_HTTP_ADDR, value: "[::]:6480"}
            - {name: NODEDB_RPC_ADDR, value: "[::]:9400"}
            {{- end }}
            {{- if .Values.zones.enabled }}
            - {name: NODEDB_CONFIG, value: /tmp/locality.toml}
            {{- end }}
            {{- include "nodedb.repositoryEnv" .Values.backup }}
          ports:
            - {name: sql, containerPort: 6432, protocol: TCP}
            - {name: http, containerPort: 6480, protocol: TCP}
            - {name: rpc, containerPort: 9400, protocol: TCP}
          startupProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 2
            failureThreshold: 150
            terminationGracePeriodSeconds: 90
          livenessProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 90
          readinessProbe:
            httpGet: {path: /health/ready, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            # This decommissions the node if its pod is scaled away. SIGTERM then drains it.
            preStop:
              exec: {command: [python, -m, nodedb.cli.kubernetes, leave]}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/nodedb}
            - {name: certs, mountPath: /certs, readOnly: true}
            # As a whole: what is mounted with subPath is never renewed.
            - {name: secrets, mountPath: /secrets, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- include "nodedb.repositoryMounts" .Values.backup }}
      volumes:
        - name: secrets
          {{- if .Values.certificates.issuerRef }}
          projected:
            sources:
              - secret:
                  name: {{ $name }}-secrets
                  items:
                    - {key: cluster-secret, path: cluster-secret}
                    - {key: superuser-password, path: superuser-password}
              - secret: {name: {{ $name }}-tls}
          {{- else }}
          secret:
            secretName: {{ $name }}-secrets
          {{- end }}
            defaultMode: 0440
        - name: certs
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: tmp
          emptyDir: {sizeLimit: {{ .Values.storage.temporarySize -}} }
        {{- include "nodedb.repositoryVolumes" .Values.backup }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size -}} }
