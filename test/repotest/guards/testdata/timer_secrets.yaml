- name: a write-only token cancels another subject's timer
  file: internal/feature/timer/store/cancel.sql
  old: not $4::boolean or
  new: $4::boolean is not null or
  package: api
  test: TestAWriteOnlyTokenReachesOnlyItsOwnTimers

- name: a write-only token replaces another subject's timer
  file: internal/feature/timer/store/upsert.sql
  old: t.producer_sub = excluded.producer_sub or
  new: true or
  package: api
  test: TestAWriteOnlyTokenReachesOnlyItsOwnTimers

- name: an encrypted dead letter is replayed in clear
  file: broker/replay.go
  old: "alwaysSealed: letter.Sealed"
  new: "alwaysSealed: false"
  package: broker
  test: TestAnEncryptedDeadLetterIsReplayedEncrypted

- name: a retry queue inherits another tenant's encryption
  file: pg/sql/catalog/inherits_encryption.sql
  old: "q.tenant = o.tenant and "
  new: ""
  package: internal/feature/timer
  test: TestEncryptedPayloadsStayEncrypted/other_queues_and_tenants_stay_unencrypted

- name: pruning removes another tenant's ticks
  file: internal/feature/cron/store/prune.sql
  old: (tenant, queue, timer_key) = (f.tenant, f.queue, f.timer_key)
  new: (queue, timer_key) = (f.queue, f.timer_key)
  package: internal/feature/cron
  test: TestFailedTicksAreBounded

- name: another tenant's failed ticks lower the timer count
  file: internal/feature/timer/store/count_tenant.sql
  old: "t.tenant = s.tenant and "
  new: ""
  package: internal/feature/cron
  test: TestFailedTicksDoNotUseUpTheTimerQuota
