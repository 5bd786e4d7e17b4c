{{- $name := .Release.Name -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  # Two of three are a majority.
  maxUnavailable: 1
  selector:
    matchLabels: {app: {{ $name -}} }
