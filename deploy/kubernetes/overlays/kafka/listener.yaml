# Each broker advertises its pod's address. For clients outside the cluster, set WAGGLE_KAFKA_ADVERTISE to the address
# of a load balancer.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: waggle
spec:
  template:
    spec:
      containers:
        - name: waggle
          env:
            - name: WAGGLE_KAFKA_LISTEN
              value: ":9092"
          ports:
            - name: kafka
              containerPort: 9092
