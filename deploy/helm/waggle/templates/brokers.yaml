apiVersion: apps/v1
kind: {{ ternary "StatefulSet" "Deployment" .Values.spool.enabled }}
metadata:
  name: {{ include "waggle.name" . }}
  labels: {{- include "waggle.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  minReadySeconds: 5
  selector:
    matchLabels: {{- include "waggle.selector" . | nindent 6 }}
  {{- if .Values.spool.enabled }}
  serviceName: {{ include "waggle.name" . }}-mesh
  podManagementPolicy: Parallel
  volumeClaimTemplates:
    - metadata:
        name: spool
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.spool.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.spool.size }}
  {{- else }}
  # A new broker is ready before an old one goes, so PostgreSQL needs connections for one broker more.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  # Longer than a broker tries to start, so that a slow migration is not reported as a failed rollout.
  progressDeadlineSeconds: 900
  {{- end }}
  template: {{- include "waggle.brokerPod" . | nindent 4 }}
