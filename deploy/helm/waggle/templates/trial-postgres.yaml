{{- if not .Values.database.secret }}
{{- $name := printf "%s-postgres" (include "waggle.name" .) }}
{{- $password := .Values.trialPostgres.password }}
{{- $selector := dict "app.kubernetes.io/name" "postgres" "app.kubernetes.io/instance" .Release.Name | toYaml }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "waggle.databaseSecret" . }}
  labels: {{- include "waggle.labels" . | nindent 4 }}
data:
  password: {{ b64enc $password }}
  {{ quote .Values.database.key }}: {{ printf "postgres://waggle:%s@%s/waggle?sslmode=disable" $password $name | b64enc }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "waggle.labels" . | nindent 4 }}
spec:
  clusterIP: None
  selector: {{- $selector | nindent 4 }}
  ports:
    - name: postgres
      port: 5432
      targetPort: postgres
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "waggle.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- $selector | nindent 8 }}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      containers:
        - name: postgres
          image: {{ quote .Values.trialPostgres.image }}
          args: [postgres, -c, max_connections=400]
          env:
            - name: POSTGRES_USER
              value: waggle
            - name: POSTGRES_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: {{ include "waggle.databaseSecret" . }}
                  key: password
            # The volume's own folder may hold lost+found, in which no server starts.
            - name: PGDATA
              value: /var/lib/postgresql/data/pgdata
          ports:
            - name: postgres
              containerPort: 5432
          readinessProbe:
            exec:
              command: [pg_isready, --host=127.0.0.1, --username=waggle]
            periodSeconds: 3
          volumeMounts:
            - name: data
              mountPath: /var/lib/postgresql/data
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.trialPostgres.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.trialPostgres.size }}
{{- end }}
