# Runs more of the consumers in consumer.yaml while their group lags: one for each 1,000 messages that it has still to consume. It takes an adapter
# that offers Prometheus's figures as external metrics; docs/reference/deployment.md has its rule. Within a group a partition is read by one
# consumer at a time, so more consumers than partitions in use do nothing.
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: billing
  namespace: waggle
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: billing
  minReplicas: 1
  maxReplicas: 16
  metrics:
    - type: External
      external:
        metric:
          name: waggle_admin_lag_records
          selector:
            matchLabels:
              queue: orders
              group: billing
        target:
          type: AverageValue
          averageValue: "1000"
