{{- if .Values.networkPolicy.enabled }}
{{- $restricted := .Values.networkPolicy.restricted }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "waggle.name" . }}
  labels: {{- include "waggle.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "waggle.selector" . | nindent 6 }}
  policyTypes: {{ ternary "[Ingress, Egress]" "[Ingress]" $restricted }}
  ingress:
    - ports:
        {{- range include "waggle.clientPorts" . | fromYamlArray }}
        - port: {{ .port }}
        {{- end }}
      {{- if $restricted }}
      from:
        - podSelector:
            matchLabels:
              waggle-client: "true"
        - namespaceSelector:
            matchLabels:
              waggle-client: "true"
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ quote .Values.prometheus.namespace }}
        - podSelector:
            matchLabels: {{- include "waggle.selector" . | nindent 14 }}
      {{- end }}
    - from:
        - podSelector:
            matchLabels: {{- include "waggle.selector" . | nindent 14 }}
      ports:
        - port: 6633
        - port: 6633
          protocol: UDP
  {{- if $restricted }}
  egress:
    - to:
        - podSelector:
            matchLabels: {{- include "waggle.selector" . | nindent 14 }}
      ports:
        - port: 6632
        - port: 6633
        - port: 6633
          protocol: UDP
    # DNS and PostgreSQL, wherever they are.
    - ports:
        - port: 53
        - port: 53
          protocol: UDP
        - port: 5432
    {{- with .Values.networkPolicy.egress }}{{ toYaml . | nindent 4 }}{{ end }}
  {{- end }}
{{- end }}
