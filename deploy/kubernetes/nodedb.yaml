# Rendered from deploy/chart by `make manifest`: do not edit. docs/tasks/kubernetes.md says how to apply it.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: nodedb
spec:
  # Two of three are a majority.
  maxUnavailable: 1
  selector:
    matchLabels: {app: nodedb}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: nodedb
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: nodedb-identity
---
apiVersion: v1
kind: ConfigMap
metadata:
  # The Job of this name writes the key cluster-id, which applying this again leaves alone. From
  # then on, pods that have lost their volumes create no new cluster.
  name: nodedb-identity
  annotations: {helm.sh/resource-policy: keep}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  # A pod that stops reads the number of replicas, to tell a restart from its removal.
  name: nodedb
rules:
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [nodedb], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: nodedb-identity
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [nodedb-identity], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: nodedb
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: nodedb}
subjects:
  - {kind: ServiceAccount, name: nodedb}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: nodedb-identity
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: nodedb-identity}
subjects:
  - {kind: ServiceAccount, name: nodedb-identity}
---
apiVersion: v1
kind: Service
metadata:
  # Between the nodes: names of the pods, ready or not, since nodes find each other before they are.
  name: nodedb
  labels: {app: nodedb, metrics: "true"}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: nodedb}
  ports:
    - {name: rpc, port: 9400, targetPort: rpc, protocol: TCP}
    - {name: sql, port: 6432, targetPort: sql, protocol: TCP}
    - {name: http, port: 6480, targetPort: http, protocol: TCP}
---
apiVersion: v1
kind: Service
metadata:
  # Nodes find out over UDP who is alive, at the same number. An update of a list of ports knows them
  # by their numbers and would lose one of two that are equal: so these stand apart.
  name: nodedb-swim
  labels: {app: nodedb}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: nodedb}
  ports:
    - {name: swim, port: 9400, targetPort: 9400, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata:
  # For clients: any node that is ready.
  name: nodedb-client
  labels: {app: nodedb}
spec:
  selector: {app: nodedb}
  ports:
    - {name: sql, port: 6432, targetPort: sql, protocol: TCP}
---
apiVersion: v1
kind: Service
metadata:
  # For clients that read with nodedb.read_consistency = 'eventual'. Without a quorum no node is
  # ready, yet each answers those. The name has the address of every pod, dead ones too, and drivers
  # try them in turn: give them a short connect_timeout.
  name: nodedb-eventual
  labels: {app: nodedb}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: nodedb}
  ports:
    - {name: sql, port: 6432, targetPort: sql, protocol: TCP}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: nodedb
spec:
  serviceName: nodedb
  replicas: 3
  # Nodes may start in any order, and the first is ready only with a second.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: nodedb}
  template:
    metadata:
      labels: {app: nodedb}
      annotations:
        prometheus.io/path: /metrics
        prometheus.io/port: "6480"
        prometheus.io/scrape: "true"
    spec:
      # A restart takes seconds. A pod that is scaled away first hands its replicas over.
      terminationGracePeriodSeconds: 3600
      serviceAccountName: nodedb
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
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: nodedb}
      initContainers:
        # Links, not copies: the kubelet renews what is behind them, and the node notices.
        - name: certs
          image: localhost/nodedb:0.7.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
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
      containers:
        - name: nodedb
          image: localhost/nodedb:0.7.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args:
            - --join=nodedb-0.nodedb:9400,nodedb-1.nodedb:9400,nodedb-2.nodedb:9400
            - --join-budget-seconds=86400
            - --join-retry-max-backoff-secs=2
            - --certs-dir=/certs
            - --cluster-secret-file=/certs/cluster-secret
            - --superuser-password-file=/certs/superuser-password
            - --replication-factor=3
            - "--drain-unready-seconds=5"
            - "--log-format=json"
          env:
            - name: API_SERVER_CA
              valueFrom:
                configMapKeyRef: {name: nodedb-api-server, key: ca.crt, optional: true}
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NODEDB_CLUSTER_ID
              valueFrom:
                configMapKeyRef: {name: nodedb-identity, key: cluster-id, optional: true}
            - {name: NODEDB_CONTAINER, value: kubernetes}
            - {name: NODEDB_REJOIN, value: "true"}
            - {name: NODEDB_ADVERTISE_SQL, value: "$(POD_NAME).nodedb:6432"}
            - {name: NODEDB_ADVERTISE_HTTP, value: "$(POD_NAME).nodedb:6480"}
            - {name: NODEDB_ADVERTISE_RPC, value: "$(POD_NAME).nodedb:9400"}
            # Without the API server, the preStop hook sees by these whether the cluster is stopped.
            - {name: FIRST_PODS, value: "nodedb-0.nodedb:6480 nodedb-1.nodedb:6480 nodedb-2.nodedb:6480"}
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
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: "1"
              memory: 1Gi
          volumeMounts:
            - {name: data, mountPath: /var/lib/nodedb}
            - {name: certs, mountPath: /certs, readOnly: true}
            # As a whole: what is mounted with subPath is never renewed.
            - {name: secrets, mountPath: /secrets, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: secrets
          secret:
            secretName: nodedb-secrets
            defaultMode: 0440
        - name: certs
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: tmp
          emptyDir: {sizeLimit: 1Gi}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: nodedb-identity
spec:
  # A Job cannot be changed, so it must be gone before this file is applied with a newer image.
  ttlSecondsAfterFinished: 0
  # It never gives up, because a failed Job would be removed too, unseen.
  backoffLimit: 2147483647
  template:
    metadata:
      labels: {app: nodedb-identity, job-of: nodedb}
    spec:
      restartPolicy: OnFailure
      serviceAccountName: nodedb-identity
      terminationGracePeriodSeconds: 1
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
      containers:
        - name: pin
          image: localhost/nodedb:0.7.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command:
            - nodedb-pin-identity
            - http://nodedb:6480
            - https://kubernetes.default.svc/api/v1/namespaces/$(NAMESPACE)/configmaps/nodedb-identity
            - /var/run/secrets/kubernetes.io/serviceaccount
          env:
            - name: API_SERVER_CA
              valueFrom:
                configMapKeyRef: {name: nodedb-api-server, key: ca.crt, optional: true}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
