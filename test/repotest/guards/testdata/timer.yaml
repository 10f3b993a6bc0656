- name: a cancel removes another tenant's timer
  file: internal/feature/timer/store/cancel.sql
  old: tenant = $1
  new: "$1::uuid is not null"
  package: internal/feature/timer
  test: TestTenantsAndQueuesAreIsolated

- name: a get reads another tenant's timer
  file: internal/feature/timer/store/get.sql
  old: tenant = $1
  new: "$1::uuid is not null"
  package: internal/feature/timer
  test: TestTenantsAndQueuesAreIsolated

- name: a replaced timer fires its old content
  file: internal/feature/timer/store/take.sql
  old: (tenant, queue, timer_key, message_id) = (k.tenant, k.queue, k.timer_key, k.message_id)
  new: (tenant, queue, timer_key) = (k.tenant, k.queue, k.timer_key)
  package: internal/feature/timer
  test: TestATimerReplacedDuringFiringIsLeftAlone

- name: a failure is charged to the replacement timer
  file: internal/feature/timer/store/fail.sql
  old: (tenant, queue, timer_key, message_id) = (k.tenant, k.queue, k.timer_key, k.message_id)
  new: (tenant, queue, timer_key) = (k.tenant, k.queue, k.timer_key)
  package: internal/feature/timer
  test: TestATimerReplacedDuringFiringIsLeftAlone

- name: a timer fires early
  file: internal/feature/timer/store/due.sql
  old: " and (tenant, due_at) <= (tenants.tenant, now())"
  new: ""
  package: internal/feature/timer
  test: TestFiring/due_timers_fire_once_and_in_order

- name: a delete removes another tenant's schedule
  file: internal/feature/cron/store/delete.sql
  old: tenant = $1
  new: "$1::uuid is not null"
  package: internal/feature/cron
  test: TestTenantsAreIsolated

- name: advancing moves another tenant's schedule
  file: internal/feature/cron/store/advance.sql
  old: tenant = $1
  new: "$1::uuid is not null"
  package: internal/feature/cron
  test: TestTenantsAreIsolated

- name: a row that was not taken is relayed
  file: internal/feature/relay/relay.go
  old: len(taken) < len(rows)
  new: "false"
  package: internal/feature/relay
  test: TestMove

- name: an ordered row overtakes a failed one
  file: internal/feature/relay/relay.go
  old: " && !m.Ordered"
  new: ""
  package: internal/feature/relay
  test: TestMove

- name: schedules of other tenants count toward the quota
  file: internal/feature/cron/store/count.sql
  old: tenant = $1
  new: $1::uuid is not null
  package: internal/feature/cron
  test: TestTenantsAreIsolated

- name: a failure waits for a locked timer
  file: internal/feature/timer/store/fail.sql
  old: for update skip locked
  new: for update
  package: internal/feature/timer
  test: TestAFailureSkipsLockedTimers
