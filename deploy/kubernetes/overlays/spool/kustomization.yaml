# The base as a StatefulSet, with a spool volume for each broker.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
patches:
  - path: stateful-set.yaml
    target: {kind: Deployment, name: waggle}
    options: {allowKindChange: true}
