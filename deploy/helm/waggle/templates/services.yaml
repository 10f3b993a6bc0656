# For clients. Any broker serves any request.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "waggle.name" . }}
  labels: {{- include "waggle.labels" . | nindent 4 }}
spec:
  selector: {{- include "waggle.selector" . | nindent 4 }}
  ports:
    {{- range include "waggle.clientPorts" . | fromYamlArray }}
    - name: {{ .name }}
      port: {{ .port }}
      targetPort: {{ .name }}
    {{- end }}
---
# The brokers' own addresses, for gossip. A broker gossips before it is ready, and until it has left.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "waggle.name" . }}-mesh
  labels: {{- include "waggle.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "waggle.selector" . | nindent 4 }}
  ports:
    - name: mesh-tcp
      port: 6633
      targetPort: mesh-tcp
    - name: mesh-udp
      port: 6633
      targetPort: mesh-udp
      protocol: UDP
