- name: a former leader appends alerts
  file: feature/alert/job.go
  old: "j.fenced.Join(ctx, tx); err != nil"
  new: "j.fenced.Join(ctx, tx); false && err != nil"
  package: feature/alert
  test: TestAFormerLeaderPushesNothing

- name: two tenants share a subject
  file: feature/alert/text.go
  old: "if tenant == broker.DefaultTenant {"
  new: "if true || tenant == broker.DefaultTenant {"
  package: feature/alert
  test: TestQueueAlertsCoverAllTenants

- name: another tenant's queue passes for the alert queue
  file: feature/alert/checks.go
  old: "return tenant == broker.DefaultTenant &&"
  new: "return (true || tenant == broker.DefaultTenant) &&"
  package: feature/alert
  test: TestTheAlertQueueCausesNoAlerts

- name: deletions go on after a step forward
  file: feature/clock/monitor.go
  old: "if holdsDeletions(r.Step, r.Now) || m.doubts(r) {"
  new: "if m.doubts(r) {"
  package: feature/clock
  test: TestAGuardedJobWaitsAfterAStepForward

- name: a batch commits its deletions after a step forward
  file: pg/leader_fence.go
  old: "pgx.TxOptions{CommitQuery: commitQuery(ctx)}"
  new: "pgx.TxOptions{}"
  package: feature/clock
  test: TestAStepForwardDuringABatchDeletesNothing

- name: a commit with an unknown outcome is applied twice
  file: feature/group.go
  old: " || broker.CauseOf(err).Reason == fault.OutcomeUnknown"
  new: ""
  package: feature
  test: TestAGroupRetriesOnlyWhatWasRolledBack

- name: an unlisted tenant is admitted
  file: feature/gate.go
  old: len(g.env.Tenants) > 0
  new: "false"
  package: feature
  test: TestAGateAdmitsOnlyListedTenants

- name: an ephemeral ack ignores the epoch
  file: feature/ephemeral/consume.go
  old: " || p.epoch != id.Epoch"
  new: ""
  package: feature/ephemeral
  test: TestAnAckNeedsALeaseOfItsGroupAndEpoch

- name: an ephemeral listing shows another tenant's queues
  file: feature/ephemeral/report.go
  old: "range s.queues {\n\t\tif name.Tenant == tenant {"
  new: "range s.queues {\n\t\tif true {"
  package: feature/ephemeral
  test: TestTenantsAreIsolated

- name: a heartbeat skips the version gate
  file: pg/write_batch.go
  old: "d.knows.System, d.knows.Record, 0)\n"
  new: "1<<20, d.knows.Record, 0)\n"
  package: api/kafka/group
  test: TestWritesStopAtTheGate

- name: a destination reads another tenant's filter
  file: feature/connector/host/store/read_filters.sql
  old: "q.tenant = i.tenant and "
  new: ""
  package: feature/connector/host
  test: TestDestinationsCheckTheirFiltersInOneStatement

- name: a heartbeat postpones the check of another tenant's group
  file: api/kafka/group/store/heartbeat.sql
  old: "g.tenant = any (array[q.tenant]) and "
  new: ""
  package: api/kafka/group
  test: TestAHeartbeatPostponesNoCheckThatItCannotDecide

- name: a KV rider writes for the default tenant
  file: api/riders.go
  old: s.kv.Prepare(ctx, x.Tenant,
  new: s.kv.Prepare(ctx, broker.DefaultTenant,
  package: api
  test: TestFeatureRoutesUseTheTenantOfTheRequest

- name: an ephemeral request is forwarded without its tenant
  file: api/ephemeral_forward.go
  old: '"X-Queen-Tenant": e.R.Header["X-Queen-Tenant"],'
  new: ""
  package: feature/ephemeral
  test: TestEphemeralQueuesSpanBrokers

- name: ephemeral queues of other tenants count toward the quota
  file: feature/ephemeral/declare.go
  old: other.Tenant == name.Tenant && other != name
  new: other != name
  package: feature/ephemeral
  test: TestTenantsAreIsolated
