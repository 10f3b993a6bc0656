- name: a broker uses another cluster's history
  file: pg/history.go
  old: "reached.continues(d.newestServer())"
  new: "true"
  package: pg
  test: TestNoStatementRunsInAnotherCluster

- name: a broker leads another cluster
  file: pg/leader.go
  old: "s.cluster.Check(ctx, tx); err != nil"
  new: "s.cluster.Check(ctx, tx); false"
  package: pg
  test: TestNoTermBeginsInAnotherCluster

- name: pushes are spooled for a cluster that is gone
  file: internal/feature/spool/push.go
  old: "ClusterError(); err != nil"
  new: "ClusterError(); false"
  package: test/restoretest
  test: TestABrokerRefusesAnotherClustersDump
