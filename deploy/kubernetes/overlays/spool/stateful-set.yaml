- {op: replace, path: /kind, value: StatefulSet}
- {op: remove, path: /spec/strategy}
- {op: remove, path: /spec/progressDeadlineSeconds}
- {op: add, path: /spec/serviceName, value: waggle-mesh}
- {op: add, path: /spec/podManagementPolicy, value: Parallel}
- {op: remove, path: /spec/template/spec/topologySpreadConstraints/0/matchLabelKeys}
- {op: add, path: /spec/template/spec/securityContext/fsGroup, value: 65532}
- op: add
  path: /spec/template/spec/containers/0/env/-
  value: {name: WAGGLE_SPOOL_DIR, value: /var/spool/waggle}
- op: add
  path: /spec/template/spec/containers/0/volumeMounts
  value: [{name: spool, mountPath: /var/spool/waggle}]
- op: add
  path: /spec/volumeClaimTemplates
  value:
    - metadata: {name: spool}
      spec:
        accessModes: [ReadWriteOnce]
        # Above the default --spool-bytes of 4 GiB.
        resources: {requests: {storage: 5Gi}}
