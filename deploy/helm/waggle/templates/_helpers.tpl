{{/* The prefix of all names. It leaves room for the suffixes of a StatefulSet's pods. */}}
{{- define "waggle.name" -}}
{{- $name := ternary .Release.Name (printf "%s-waggle" .Release.Name) (contains "waggle" .Release.Name) -}}
{{- $name | trunc 42 | trimSuffix "-" -}}
{{- end }}

{{- define "waggle.tag" -}}
{{- .Values.image.tag | default .Chart.AppVersion -}}
{{- end }}

{{/* The version that the tag begins with, or nothing for a tag such as latest. */}}
{{- define "waggle.release" -}}
{{- regexFind "^v?[0-9]+\\.[0-9]+(\\.[0-9]+)?" (include "waggle.tag" .) -}}
{{- end }}

{{- define "waggle.selector" -}}
app.kubernetes.io/name: waggle
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The labels of objects other than pods. */}}
{{- define "waggle.labels" -}}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/part-of: waggle
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{- define "waggle.databaseSecret" -}}
{{- .Values.database.secret | default (printf "%s-database" (include "waggle.name" .)) -}}
{{- end }}

{{/* The database's variables. It takes the root context and the name of a Secret. */}}
{{- define "waggle.databaseEnv" -}}
{{- $root := index . 0 -}}
- name: WAGGLE_DATABASE_URL
  valueFrom:
    secretKeyRef:
      name: {{ index . 1 | quote }}
      key: {{ $root.Values.database.key | quote }}
{{- with $root.Values.database.schema }}
- name: WAGGLE_SCHEMA
  value: {{ quote . }}
{{- end }}
{{- if $root.Values.database.directKey }}
- name: WAGGLE_DIRECT_URL
  valueFrom:
    secretKeyRef:
      name: {{ index . 1 | quote }}
      key: {{ $root.Values.database.directKey | quote }}
{{- end }}
{{- end }}

{{/* The variables with which a command reaches the brokers. */}}
{{- define "waggle.clientEnv" -}}
- name: WAGGLE_URL
  value: http://{{ include "waggle.name" . }}:6632
- name: WAGGLE_TOKEN
  valueFrom:
    secretKeyRef:
      name: {{ .Values.tokenSecret | default (printf "%s-token" (include "waggle.name" .)) | quote }}
      key: token
      optional: true
{{- end }}

{{/* What all pods with waggle's image share. */}}
{{- define "waggle.podSettings" -}}
# A Service called waggle would otherwise put variables such as WAGGLE_PORT into every container.
enableServiceLinks: false
automountServiceAccountToken: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  {{- if .Values.spool.enabled }}
  fsGroup: 65532
  {{- end }}
  seccompProfile:
    type: RuntimeDefault
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* What all containers with waggle's image share. It takes the root context and a tag. */}}
{{- define "waggle.containerSettings" -}}
{{- $image := (index . 0).Values.image -}}
image: {{ printf "%s:%s" $image.repository (index . 1) | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop:
      - ALL
{{- end }}

{{- define "waggle.commandResources" -}}
resources:
  requests:
    cpu: 50m
    memory: 64Mi
  limits:
    memory: 256Mi
{{- end }}

{{/* The pod of a hook. It takes a dict with root, name, tag, args and secret. */}}
{{- define "waggle.hookPod" -}}
{{- $values := .root.Values -}}
metadata:
  labels:
    app.kubernetes.io/name: waggle-{{ .name }}
    app.kubernetes.io/instance: {{ .root.Release.Name | quote }}
    waggle-client: "true"
spec:
  restartPolicy: Never
  {{- include "waggle.podSettings" .root | nindent 2 }}
  containers:
    - name: {{ .name }}
      {{- include "waggle.containerSettings" (list .root .tag) | nindent 6 }}
      {{- include "waggle.commandResources" . | nindent 6 }}
      args: {{- toYaml .args | nindent 8 }}
      env:
        {{- include "waggle.databaseEnv" (list .root .secret) | nindent 8 }}
        {{- include "waggle.clientEnv" .root | nindent 8 }}
        {{- with $values.env }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with $values.envFrom }}
      envFrom: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $values.extraVolumeMounts }}
      volumeMounts: {{- toYaml . | nindent 8 }}
      {{- end }}
  {{- with $values.extraVolumes }}
  volumes: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
