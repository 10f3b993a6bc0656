{{- /* What the schema cannot express. */}}
{{- if and (not .Values.database.secret) (or .Values.database.directKey .Values.database.ownerSecret) }}
{{- fail "database.directKey and database.ownerSecret need database.secret" }}
{{- end }}
{{- $hasOwnSettings := or .Values.env .Values.envFrom .Values.extraArgs }}
{{- if and .Values.sqs.keysSecret (not (or .Values.apiKeys.enabled .Values.jwt.secret $hasOwnSettings)) }}
{{- fail "sqs.keysSecret needs authentication: set apiKeys.enabled or jwt.secret" }}
{{- end }}
{{- range .Values.extraArgs }}
{{- if regexMatch "^--(schema|database-url|direct-url)(=|$)" . }}
{{- fail (printf "extraArgs has %s, which the plan and finalizing would not get: use the values below database" (regexFind "^[^=]+" .)) }}
{{- end }}
{{- end }}
{{- if not (regexMatch "^[a-z][-a-z0-9]*$" (include "waggle.name" .)) }}
{{- fail "the release's name becomes that of a Service, so it must begin with a letter and have no dots" }}
{{- end }}
