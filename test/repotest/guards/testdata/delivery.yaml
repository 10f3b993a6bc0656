- name: a progress ack can complete a later message with the same ID
  file: client/worker/partition.go
  old: ' && p.canAckTwice(p.done-1)'
  new: ''
  package: client/worker
  test: TestAProgressAckNeverNamesALaterMessage

- name: a stale lease acknowledges
  file: broker/internal/delivery/ack.go
  old: "return m.leased && m.lease == a.Lease"
  new: "return true"
  package: broker/internal/delivery
  test: TestModel

- name: a change lost in a failover goes unnoticed
  file: broker/internal/delivery/tx.go
  old: "changes[i].Head == head"
  new: "changes[i].Version == head.Version"
  package: broker/internal/delivery
  test: TestChangesMustContinueTheCachedHistory

- name: rounds do not lock the group
  file: broker/internal/delivery/store/lock_group.sql
  old: " for no key update"
  new: ""
  package: broker
  test: TestRoundsWaitForTheGroupsLock

- name: another tenant extends a lease
  file: broker/internal/ack/leased.go
  old: "q == nil || q.Tenant != tenant"
  new: "q == nil"
  package: broker
  test: TestMessageLeasesBelongToTheirTenantAndGroup

- name: another group uses a lease
  file: broker/internal/ack/messages.go
  old: "|| group.Name != name"
  new: ""
  package: broker
  test: TestMessageLeasesBelongToTheirTenantAndGroup

- name: a transaction ignores its required leases
  file: broker/internal/ack/transaction_messages.go
  old: "s.required.byID[lease] != \"\""
  new: "true"
  package: broker
  test: TestTransactionsAckSingleMessages

- name: a write ignores the generation
  file: broker/internal/delivery/store/direct_lock.sql
  old: "g.generation = $3"
  new: "g.generation >= $3"
  package: broker
  test: TestADirectClaimIsCheckedByTheDatabase

- name: a write ignores the queue version
  file: broker/internal/delivery/store/direct_lock.sql
  old: ") = $4"
  new: ") >= $4"
  package: broker
  test: TestADirectClaimIsCheckedByTheDatabase

- name: a write ignores the token
  file: broker/internal/delivery/store/direct_lock.sql
  old: ") = $6"
  new: ") >= $6"
  package: broker
  test: TestADirectAckIsCheckedByTheDatabase

- name: an ack commits past open messages
  file: broker/internal/delivery/store/direct_ack.sql
  old: "coalesce(s.lowest_open - 1, c.attempt_offset)"
  new: "c.attempt_offset"
  package: broker
  test: TestKeyDeliveryMatchesAModelOnThreeBrokers

- name: a repeated write does not wait for standbys
  file: broker/internal/delivery/direct.go
  old: "{Locks: d.write.Queue}"
  new: "{Locks: d.write.Queue, Relaxed: true}"
  package: broker
  test: TestDirectWritesSurviveALostConnection

- name: another tenant ends a waiting pop
  file: api/pop_wait.go
  old: "x.Tenant.String()"
  new: '""'
  package: api
  test: TestOnlyItsTenantAndCredentialNameAWait

- name: another credential ends a waiting pop
  file: api/pop_wait.go
  old: ", x.Identity.Subject)"
  new: ")"
  package: api
  test: TestOnlyItsTenantAndCredentialNameAWait
