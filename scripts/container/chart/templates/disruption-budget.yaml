{{- if eq .Values.mode "cluster" }}
# A node is ready only when all replicas are complete again, so maintenance takes one node at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "rainstorm.name" . | quote }}
  labels: {{- include "rainstorm.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "rainstorm.selector" . | nindent 6 }}
{{- end }}
