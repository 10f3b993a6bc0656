- name: a recreated table passes the fence
  file: pg/internal/lineage/sql/fence.sql
  old: "s.tableoid = ':table'::oid and "
  new: ""
  package: pg/internal/lineage
  test: TestAFenceAcceptsOnlyItsMark

- name: a reloaded table passes the fence
  file: pg/internal/lineage/sql/fence.sql
  old: " and s.xmin = ':writer'::xid"
  new: ""
  package: pg/internal/lineage
  test: TestAFenceAcceptsOnlyItsMark

- name: another run of the server passes the fence
  file: pg/internal/lineage/sql/fence.sql
  old: "pg_postmaster_start_time() ="
  new: "pg_postmaster_start_time() <="
  package: pg/internal/lineage
  test: TestAFenceAcceptsOnlyItsMark

- name: another database passes the fence
  file: pg/internal/lineage/sql/fence.sql
  old: "not :pooled or"
  new: "true or"
  package: pg/internal/lineage
  test: TestAFenceAcceptsOnlyItsMark

- name: direct connections have no fence
  file: pg/internal/pgsettings/session.go
  old: "\ts.stream.use(p)\n\treturn nil\n}\n\n// BehindPooler"
  new: "\t_ = p\n\treturn nil\n}\n\n// BehindPooler"
  package: pg
  test: TestNoStatementRunsInAnotherHistoryThanItsContext

- name: an explicit transaction has no fence
  file: pg/internal/pgsettings/preamble.go
  old: "afterBegin: \";execute \" + name"
  new: "afterBegin: \"\""
  package: pg
  test: TestNoStatementRunsInAnotherHistoryThanItsContext

- name: a context leaves its history
  file: pg/history.go
  old: "bound != 0 && bound != reached.history"
  new: "bound < 0"
  package: pg
  test: TestNoStatementRunsInAnotherHistoryThanItsContext

- name: a new mark continues the history
  file: pg/history.go
  old: "s.mark == earlier.mark && "
  new: ""
  package: pg
  test: TestNoStatementRunsInAnotherHistoryThanItsContext

- name: work with an unknown outcome is repeated
  file: pg/binding.go
  old: " || errors.Is(err, ErrUnknownOutcome)"
  new: " || errors.Is(err, nil)"
  package: pg
  test: TestWhenWorkIsReloaded

- name: a waiting push keeps its row IDs
  file: broker/internal/commit/flight.go
  old: "g.queue.History == f.flush.History && g.partition.History == f.flush.History"
  new: "true"
  package: broker
  test: TestNoCallTrustsRowIDsFromBeforeARestore

- name: a delayed message is stored in another history
  file: feature/timer/held.go
  old: "r.history != pg.HistoryOf(ctx) || "
  new: ""
  package: feature/timer
  test: TestHoldRefusesAQueueFromBeforeARestore

- name: a Kafka commit keeps its queue IDs
  file: api/kafka/group/offsets.go
  old: "c.db.Reloading(ctx, func(ctx context.Context) error { return c.commit(ctx, request) })"
  new: "c.commit(ctx, request)"
  package: api/kafka/group
  test: TestACommitTrustsNoQueueIDFromBeforeARestore

- name: a segment of a past history is cached
  file: broker/internal/tail/cache.go
  old: "!c.isCurrent(history)"
  new: "history < 0"
  package: broker/internal/tail
  test: TestSegmentsOfAPastHistoryAreNotCached

- name: a lost ID is issued again
  file: pg/pool.go
  old: "Evict:  forgetLostWrites"
  new: "Evict:  evictAllKafkaMembers"
  package: broker
  test: TestARestoreUnderRunningBrokersKeepsTenantsApart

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
  file: feature/spool/push.go
  old: "ClusterError(); err != nil"
  new: "ClusterError(); false"
  package: node
  test: TestABrokerRefusesAnotherClustersDump

- name: a copied schema keeps the identity of the original
  file: pg/sql/cluster/installation_read.sql
  old: nullif('/' || 'waggle', '/waggle')
  new: "''"
  package: pg
  test: TestCopiedSchemaGetsItsOwnIdentity

- name: installations share their advisory locks
  file: internal/storage/namespace/name.go
  old: n.String() + " " + purpose
  new: Default + " " + purpose
  package: internal/storage/namespace
  test: TestOtherSchemaSharesNoName
