# Scales the Deployment shop-worker, which runs the tasks of the app shop, between 0 and 20 pods.
# docs/operate/autoscaling.md explains it.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: shop-worker
spec:
  scaleTargetRef:
    name: shop-worker
  minReplicaCount: 0
  maxReplicaCount: 20
  # Seconds between two requests while no worker runs, and with nothing due before the last worker stops.
  pollingInterval: 10
  cooldownPeriod: 120
  triggers:
    - type: metrics-api
      metadata:
        url: http://waggle.waggle:6632/api/v1/status/backlog?app=shop
        valueLocation: due
        # The number of due jobs for each worker.
        targetValue: "20"
        authMode: bearer
      authenticationRef:
        name: waggle-backlog
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata:
  name: waggle-backlog
spec:
  secretTargetRef:
    - parameter: token
      name: waggle-backlog
      key: token
