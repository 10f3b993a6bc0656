# The base with the Kafka protocol. Clients in the cluster bootstrap from waggle:9092, and are then sent to the pods.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
patches:
  - path: listener.yaml
  - path: service.yaml
  - path: network-policy.yaml
    target: {kind: NetworkPolicy, name: waggle}
