{{- if .Values.upgrade.plan }}
{{- /* Only the later of two releases knows the way between them, so an older tag is planned by the chart's release. */}}
{{- $tag := include "waggle.tag" . }}
{{- $release := include "waggle.release" . }}
{{- $args := list "migrate" "plan" "--rolling" }}
{{- if and $release (lt ((semver $release).Compare (semver .Chart.AppVersion)) 0) }}
{{- $tag = .Chart.AppVersion }}
{{- $args = concat $args (list "--to" $release) }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "waggle.name" . }}-plan
  labels: {{- include "waggle.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    # The job stays until the next one, so that its plan can be read.
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    {{- $secret := include "waggle.databaseSecret" . }}
    {{- include "waggle.hookPod" (dict "root" . "name" "plan" "tag" $tag "args" $args "secret" $secret) | nindent 4 }}
{{- end }}
