{{- if .Values.disruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "waggle.name" . }}
  labels: {{- include "waggle.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "waggle.selector" . | nindent 6 }}
  maxUnavailable: {{ .Values.disruptionBudget.maxUnavailable }}
  # A broker that never became ready must not keep a node from being drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
{{- end }}
