# The first rule is that of HTTP clients, also in the production overlay. Kafka clients get the same access.
- {op: add, path: /spec/ingress/0/ports/-, value: {port: 9092}}
