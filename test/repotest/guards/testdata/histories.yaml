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

- name: a dropped schema is used
  file: pg/history.go
  old: "d.newest.mark.Installed() && !mark.Installed()"
  new: "false"
  package: pg
  test: TestARestoreWithoutATransactionIsWaitedFor

- name: a half-loaded schema is used
  file: pg/history.go
  old: "known.Installed() && mark.Copy != known.Copy"
  new: "false"
  package: pg
  test: TestARestoreWithoutATransactionIsWaitedFor

- name: work with an unknown outcome is repeated
  file: pg/binding.go
  old: " || errors.Is(err, ErrUnknownOutcome)"
  new: " || errors.Is(err, nil)"
  package: pg
  test: TestWhenWorkIsReloaded

- name: a waiting push keeps its row IDs
  file: broker/flight.go
  old: "g.queue.history == f.flush.History && g.partition.history == f.flush.History"
  new: "true"
  package: broker
  test: TestNoCallTrustsRowIDsFromBeforeARestore

- name: a delayed send creates its partition in any history
  file: broker/append_pinned.go
  old: "pg.InHistory(ctx, q.History())"
  new: "pg.InHistory(ctx, 0)"
  package: broker
  test: TestNoCallTrustsRowIDsFromBeforeARestore/SQS_delayed_send

- name: a delayed message is stored in another history
  file: internal/feature/timer/held.go
  old: "r.history != pg.HistoryOf(ctx) || "
  new: ""
  package: internal/feature/timer
  test: TestHoldRefusesAQueueFromBeforeARestore

- name: delayed messages are cancelled in another history
  file: internal/feature/timer/held.go
  old: "pg.InHistory(ctx, q.History()), cancelTimeout"
  new: "ctx, cancelTimeout"
  package: internal/feature/timer
  test: TestHoldRefusesAQueueFromBeforeARestore

- name: a Kafka commit keeps its queue IDs
  file: internal/frontend/kafka/group/offsets.go
  old: "c.db.Reloading(ctx, func(ctx context.Context) error { return c.commit(ctx, request) })"
  new: "c.commit(ctx, request)"
  package: internal/frontend/kafka/group
  test: TestACommitTrustsNoQueueIDFromBeforeARestore

- name: a segment of a past history is cached
  file: broker/internal/tail/cache.go
  old: "!c.isCurrent(history)"
  new: "history < 0"
  package: broker/internal/tail
  test: TestSegmentsOfAPastHistoryAreNotCached

- name: a lost ID is issued again
  file: pg/pool.go
  old: "Evict:   forgetLostWrites"
  new: "Evict:   evictAllKafkaMembers"
  package: broker
  test: TestARestoreUnderRunningBrokersKeepsTenantsApart

- name: skipping uses up the partition IDs
  file: pg/internal/sequences/sql/skip.sql
  old: "< $2::bigint"
  new: "<= $2::bigint"
  package: pg/internal/sequences
  test: TestSkipLeavesOutIDsThatClientsMayHold
