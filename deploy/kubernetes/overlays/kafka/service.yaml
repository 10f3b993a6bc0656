apiVersion: v1
kind: Service
metadata:
  name: waggle
spec:
  ports:
    - name: kafka
      port: 9092
      targetPort: kafka
