- name: a name finds another tenant's queue
  file: feature/job/store/find_scope.sql
  old: "q.tenant = any (array[$1::uuid]) and "
  new: ""
  package: feature/job
  test: TestTenantsDoNotReachEachOthersJobs

- name: a name finds another tenant's timer
  file: feature/job/store/find_scope.sql
  old: "t.tenant = $1 and "
  new: ""
  package: feature/job
  test: TestTenantsDoNotReachEachOthersJobs

- name: a name finds another tenant's cancelled timer
  file: feature/job/store/find_scope.sql
  old: "c.tenant = $1 and "
  new: ""
  package: feature/job
  test: TestTenantsDoNotReachEachOthersJobs

- name: a cancellation deletes another tenant's timer
  file: feature/job/store/cancel_timer.sql
  old: "t.tenant = $1"
  new: "$1::uuid is not null"
  package: feature/job
  test: TestTenantsDoNotReachEachOthersJobs

- name: a result needs no lease
  file: broker/internal/delivery/ack.go
  old: " || ack.Lease == uuid.Nil && ack.OneOf == nil"
  new: ""
  package: feature/job
  test: TestOnlyTheLeaseHolderWritesAResult

- name: a message ID finds another tenant's job
  file: feature/job/store/find_deferred.sql
  old: "d.tenant = $1 and "
  new: ""
  package: feature/job
  test: TestOnlyItsOwnCancellationEndsADelayedJob

- name: a cancel ends another tenant's delayed job
  file: feature/timer/store/end_push.sql
  old: "t.tenant = $1"
  new: "$1::uuid is not null"
  package: feature/job
  test: TestOnlyItsOwnCancellationEndsADelayedJob

- name: a cancel ends another subject's delayed job
  file: feature/timer/store/end_push.sql
  old: "(not $4"
  new: "(true or not $4"
  package: feature/job
  test: TestOnlyItsOwnCancellationEndsADelayedJob

- name: a cancel reveals another tenant's timer
  file: feature/timer/store/is_foreign.sql
  old: "tenant = $1"
  new: "$1::uuid is not null"
  package: feature/job
  test: TestOnlyItsOwnCancellationEndsADelayedJob

- name: a cancel reveals a timer that its caller cannot read
  file: feature/timer/request.go
  old: " && r.operations[i].SeesOthers"
  new: ""
  package: feature/job
  test: TestOnlyItsOwnCancellationEndsADelayedJob

- name: cancellations are counted for another tenant
  file: feature/admin/store/cancelled_counts.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: feature/admin
  test: TestCancelledMessagesAreNotPending

- name: an ID leads to another queue
  file: feature/job/store/find_slot.sql
  old: "p.queue_id = $1"
  new: "$1::bigint is not null"
  package: feature/job
  test: TestTenantsDoNotReachEachOthersJobs
