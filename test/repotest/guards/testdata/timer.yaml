- name: an uncommitted append enters the deduplication window
  file: broker/internal/commit/push_lookup.go
  old: "if s.Base < uncommitted {"
  new: "if true {"
  package: feature/timer
  test: TestDelayedPushesAreDeduplicated

- name: a duplicate returns another tenant's message ID
  file: feature/timer/store/message_ids.sql
  old: t.tenant = k.tenant and t.queue = k.queue and t.timer_key = k.timer_key)
  new: t.queue = k.queue and t.timer_key = k.timer_key order by t.message_id limit 1)
  package: feature/timer
  test: TestDelayedPushesAreDeduplicated

- name: another tenant's full queue removes ticks
  file: feature/cron/store/prune.sql
  old: "q.tenant = any (array[s.tenant]) and q.name = s.queue order by q.tenant"
  new: "q.name = s.queue"
  package: feature/cron
  test: TestTicksThatWaitForAFullQueueAreBounded

- name: a cancel removes another tenant's timer
  file: feature/timer/store/cancel.sql
  old: tenant = $1
  new: "$1::uuid is not null"
  package: feature/timer
  test: TestTenantsAndQueuesAreIsolated

- name: a get reads another tenant's timer
  file: feature/timer/store/get.sql
  old: tenant = $1
  new: "$1::uuid is not null"
  package: feature/timer
  test: TestTenantsAndQueuesAreIsolated

- name: a replaced timer fires its old content
  file: feature/timer/store/take.sql
  old: (tenant, queue, timer_key, message_id) = (k.tenant, k.queue, k.timer_key, k.message_id)
  new: (tenant, queue, timer_key) = (k.tenant, k.queue, k.timer_key)
  package: feature/timer
  test: TestATimerReplacedDuringFiringIsLeftAlone

- name: a delete removes another tenant's schedule
  file: feature/cron/store/delete.sql
  old: tenant = $1
  new: "$1::uuid is not null"
  package: feature/cron
  test: TestTenantsAreIsolated

- name: advancing moves another tenant's schedule
  file: feature/cron/store/record_fired.sql
  old: tenant = $1
  new: "$1::uuid is not null"
  package: feature/cron
  test: TestTenantsAreIsolated

- name: a write-only token cancels another subject's timer
  file: feature/timer/store/cancel.sql
  old: not $4::boolean or
  new: $4::boolean is not null or
  package: api
  test: TestAWriteOnlyTokenReachesOnlyItsOwnTimers

- name: a write-only token replaces another subject's timer
  file: feature/timer/store/upsert.sql
  old: t.producer_sub = excluded.producer_sub or
  new: true or
  package: api
  test: TestAWriteOnlyTokenReachesOnlyItsOwnTimers

- name: a retry queue inherits another tenant's encryption
  file: broker/internal/commit/store/inherits_encryption.sql
  old: "q.tenant = o.tenant and "
  new: ""
  package: feature/timer
  test: TestEncryptedPayloadsStayEncrypted/other_queues_and_tenants_stay_unencrypted

- name: pruning removes another tenant's ticks
  file: feature/cron/store/prune.sql
  old: (tenant, queue, timer_key) = (f.tenant, f.queue, f.timer_key)
  new: (queue, timer_key) = (f.queue, f.timer_key)
  package: feature/cron
  test: TestFailedTicksAreBounded

- name: schedules of other tenants count toward the quota
  file: feature/cron/store/count.sql
  old: tenant = $1
  new: $1::uuid is not null
  package: feature/cron
  test: TestTenantsAreIsolated

- name: another tenant's failed ticks lower the timer count
  file: feature/timer/store/count_tenant.sql
  old: "t.tenant = s.tenant and "
  new: ""
  package: feature/cron
  test: TestFailedTicksDoNotUseUpTheTimerQuota
