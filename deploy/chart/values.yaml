# docs/tasks/kubernetes.md explains how to use these. NAME stands for the name of the release.

# Required, with its registry's host. nodedb is in no public registry: build deploy/Dockerfile.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# The number of nodes, from 3 to 64.
replicas: 3
# Copies of each row in a new cluster. Later, set clusterSettings.replication_factor.
replicationFactor: 3
# How long a pod may take to stop. After `kubectl scale`, that includes handing its replicas over.
terminationGracePeriodSeconds: 3600

resources:
  requests: {cpu: "1", memory: 1Gi}
  limits: {memory: 4Gi}
storage:
  # Kubernetes lets neither of these two change in an existing StatefulSet.
  size: 20Gi
  className: ""
  # The limit of /tmp. A restore keeps there the rows that have changed since its backup.
  temporarySize: 1Gi

zones:
  # Spread the pods over the zones, and give each node its zone as --locality.
  enabled: false
  label: topology.kubernetes.io/zone
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
# For example the cloud role that may use the backups' bucket.
serviceAccountAnnotations: {}
clusterDomain: cluster.local
# Listen on IPv6 instead of IPv4. Set this if the first or only address of a pod is an IPv6 one.
ipv6: false
# The authority of the API server in PEM form, for a Kubernetes that gives its pods none.
apiServerCa: ""
# The service NAME-client.
service:
  type: ClusterIP
  annotations: {}

# Settings of `nodedb start`, such as max_connections: 500. A change restarts the pods in turn.
nodeSettings: {}
# Settings of ALTER CLUSTER SET, such as node_dead_after: 10min.
clusterSettings: {}

# Whether you create the secret NAME-secrets yourself, with the keys cluster-secret and
# superuser-password. Without an issuer it also needs ca.crt, tls.crt and tls.key.
existingSecret: false
certificates:
  # An issuer of cert-manager, such as {name: own-ca, kind: Issuer}. It has to supply ca.crt.
  issuerRef: {}
  days: 1825
  # Further host names by which clients connect.
  extraNames: []
  # Raise this to have the chart issue a new key and certificate.
  generation: 1

application:
  # A database and the role that owns it. The secret NAME-app says how to connect.
  database: ""
  role: ""
  # A secret of your own with the key password, instead of NAME-app.
  passwordSecret: ""

backup:
  # s3://BUCKET/PREFIX?endpoint=URL&region=NAME, or a folder below /backups.
  location: ""
  schedule: "@daily"
  retention: 14d
  # Set this when you remove the location, to confirm that backups are to end.
  stop: false
  # A secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  credentialsSecret: ""
  # A secret whose key passphrase encrypts the repository.
  passphraseSecret: ""
  # Or one whose key backup.key was made by `nodedb backup keygen`.
  keySecret: ""
  # A ReadWriteMany claim that is mounted at /backups.
  sharedClaim: ""

# Fill a new cluster from another one's repository, once. The keys mean the same as under backup.
restore:
  location: ""
  # latest, a time such as "2031-02-03 04:05:06+01", or "" for the newest backup without the log.
  at: latest
  credentialsSecret: ""
  passphraseSecret: ""
  keySecret: ""
  sharedClaim: ""

monitoring:
  # This needs the Prometheus Operator.
  serviceMonitor: false
  labels: {}
  interval: 30s

networkPolicy:
  enabled: false
  # The peers that may reach the SQL port. By default these are all pods of the namespace.
  sqlFrom:
    - podSelector: {}
  # The peers that may reach the metrics and the console.
  httpFrom: []

# Set this to false if kubectl applies the rendered chart. The Jobs then remove themselves.
helmHooks: true
