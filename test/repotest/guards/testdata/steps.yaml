- name: another tenant's steps are read
  file: feature/step/store/read_steps.sql
  old: "q.tenant = any (array[$1::uuid])"
  new: "$1::uuid is not null"
  package: feature/step
  test: TestStepsNeedTheTenantAndTheConsumeGrant

- name: a wait gets another tenant's signal
  file: feature/step/store/end_wait.sql
  old: "g.tenant = $4"
  new: "$4::uuid is not null"
  package: feature/step
  test: TestASignalBelongsToItsTenantAndApp

- name: a signal needs no grant
  file: feature/step/signal.go
  old: "requireForApp(ctx, app, grant.ToProduce)"
  new: "requireForApp(context.TODO(), app, grant.ToProduce)"
  package: feature/step
  test: TestASignalNeedsProduceAndRoom

- name: a lost lease stores a step
  file: broker/internal/delivery/suspend.go
  old: "r.leases[call.Lease][m]; !held {"
  new: "r.leases[call.Lease][m]; !held && m == nil {"
  package: feature/step
  test: TestALostLeaseStoresNothing
