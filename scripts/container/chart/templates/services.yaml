{{- $isCluster := eq .Values.mode "cluster" -}}
# Gives each pod its name in DNS. Nodes must find each other in order to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "rainstorm.name" . }}-nodes
  labels: {{- include "rainstorm.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "rainstorm.selector" . | nindent 4 }}
  ports:
    - { name: probes, port: 7081, targetPort: probes }
{{- if or $isCluster (include "rainstorm.hasUi" .) }}
---
# Reaches any ready pod.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "rainstorm.name" . | quote }}
  labels: {{- include "rainstorm.labels" . | nindent 4 }}
spec:
  selector: {{- include "rainstorm.selector" . | nindent 4 }}
  ports:
    {{- if $isCluster }}
    - { name: cluster, port: 7070, targetPort: cluster }
    {{- end }}
    {{- if include "rainstorm.hasUi" . }}
    - { name: ui, port: 7080, targetPort: ui }
    {{- end }}
{{- end }}
