- name: an ID finds another tenant's flow
  file: internal/feature/flow/store/find.sql
  old: "f.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/flow
  test: TestFlowsBelongToTheirTenant

- name: a later stage needs no grant
  file: internal/feature/flow/submit.go
  old: "grant.Require(ctx, grant.ToProduce(queue))"
  new: "grant.Require(context.TODO(), grant.ToProduce(queue))"
  package: internal/feature/flow
  test: TestAFlowNeedsGrantsForAllItsQueues

- name: a stage starts twice
  file: internal/feature/flow/store/lock_ready.sql
  old: "f.stage = i.stage and "
  new: ""
  package: internal/feature/flow
  test: TestAStageStartsOnce

- name: any lease reads a job's inputs
  file: internal/feature/flow/jobs.go
  old: " || standing.Lease != lease"
  new: ""
  package: internal/feature/flow
  test: TestOnlyTheLeaseReadsAJobsInputs

- name: an overtaken submit takes a unique value
  file: internal/feature/task/store/replace.sql
  old: "u.message_id = $3 and (u.request = $8::text)"
  new: "($3::uuid is not null or $8::text is null)"
  package: internal/feature/task
  test: TestAnOvertakenSubmitIsRolledBack
