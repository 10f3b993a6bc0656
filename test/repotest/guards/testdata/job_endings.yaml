- name: a message ID finds another tenant's job
  file: internal/feature/job/store/find_deferred.sql
  old: "d.tenant = $1 and "
  new: ""
  package: internal/feature/job
  test: TestOnlyItsOwnCancellationEndsADelayedJob

- name: a cancel ends another tenant's delayed job
  file: internal/feature/timer/store/end_push.sql
  old: "t.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/job
  test: TestOnlyItsOwnCancellationEndsADelayedJob

- name: a cancel ends another subject's delayed job
  file: internal/feature/timer/store/end_push.sql
  old: "(not $4"
  new: "(true or not $4"
  package: internal/feature/job
  test: TestOnlyItsOwnCancellationEndsADelayedJob

- name: a cancel reveals another tenant's timer
  file: internal/feature/timer/store/is_foreign.sql
  old: "tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/job
  test: TestOnlyItsOwnCancellationEndsADelayedJob

- name: a cancel reveals a timer that its caller cannot read
  file: internal/feature/timer/request.go
  old: " && r.operations[i].SeesOthers"
  new: ""
  package: internal/feature/job
  test: TestOnlyItsOwnCancellationEndsADelayedJob

- name: a cancellation deletes the timer of a later job
  file: internal/feature/job/store/cancel_timer.sql
  old: "t.message_id = $4"
  new: "$4::uuid is not null"
  package: internal/feature/job
  test: TestOnlyItsOwnCancellationEndsADelayedJob
