{{- $name := .Release.Name -}}
apiVersion: v1
kind: Service
metadata:
  # Between the nodes: names of the pods, ready or not, since nodes find each other before they are.
  name: {{ $name }}
  labels: {app: {{ $name }}, metrics: "true"}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: {{ $name -}} }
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
  name: {{ $name }}-swim
  labels: {app: {{ $name -}} }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: {{ $name -}} }
  ports:
    - {name: swim, port: 9400, targetPort: 9400, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata:
  # For clients: any node that is ready.
  name: {{ $name }}-client
  labels: {app: {{ $name -}} }
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- if ne .Values.service.type "ClusterIP" }}
  type: {{ .Values.service.type }}
  {{- end }}
  selector: {app: {{ $name -}} }
  ports:
    - {name: sql, port: 6432, targetPort: sql, protocol: TCP}
---
apiVersion: v1
kind: Service
metadata:
  # For clients that read with nodedb.read_consistency = 'eventual'. Without a quorum no node is
  # ready, yet each answers those. The name has the address of every pod, dead ones too, and drivers
  # try them in turn: give them a short connect_timeout.
  name: {{ $name }}-eventual
  labels: {app: {{ $name -}} }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: {{ $name -}} }
  ports:
    - {name: sql, port: 6432, targetPort: sql, protocol: TCP}
