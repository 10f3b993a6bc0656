- name: an ID finds another tenant's flow
  file: feature/flow/store/find.sql
  old: "f.tenant = $1"
  new: "$1::uuid is not null"
  package: feature/flow
  test: TestFlowsBelongToTheirTenant

- name: a later stage needs no grant
  file: feature/flow/submit.go
  old: "grant.Require(ctx, grant.ToProduce(queue))"
  new: "grant.Require(context.TODO(), grant.ToProduce(queue))"
  package: feature/flow
  test: TestAFlowNeedsGrantsForAllItsQueues

- name: a stage starts twice
  file: feature/flow/store/lock_ready.sql
  old: "f.stage = i.stage and "
  new: ""
  package: feature/flow
  test: TestAStageStartsOnce

- name: any lease reads a job's inputs
  file: feature/flow/jobs.go
  old: " || standing.Lease != lease"
  new: ""
  package: feature/flow
  test: TestOnlyTheLeaseReadsAJobsInputs

- name: an overtaken submit takes a unique value
  file: feature/task/store/replace.sql
  old: "u.message_id = $3 and (u.request = $8::text)"
  new: "($3::uuid is not null or $8::text is null)"
  package: feature/task
  test: TestAnOvertakenSubmitIsRolledBack
