- name: a key is leased while a later message of it is leased
  file: broker/internal/delivery/state.go
  old: "(m.chain.leased == 0 || s.splitsKeys)"
  new: "true"
  package: broker/internal/delivery
  test: TestKeyStaysBusyAfterAChangeFromMessageDelivery

- name: a key is delivered out of order
  file: broker/internal/delivery/state.go
  old: "m.chain.first() == m && (m.chain.leased"
  new: "(m.chain.leased"
  package: broker/internal/delivery
  test: TestModel

- name: later messages go with a failed one
  file: broker/internal/delivery/claim.go
  old: " && !last.rejected"
  new: ""
  package: broker/internal/delivery
  test: TestModel

- name: a stale lease acknowledges
  file: broker/internal/delivery/ack.go
  old: "return m.leased && m.lease == a.Lease"
  new: "return true"
  package: broker/internal/delivery
  test: TestModel

- name: maxInFlight is ignored
  file: broker/internal/delivery/limits.go
  old: "allowed = min(allowed, r.maxInFlight-r.leased)"
  new: "allowed = min(allowed, r.maxInFlight)"
  package: broker/internal/delivery
  test: TestModel

- name: deliveries are not charged to the rate
  file: broker/internal/delivery/claim.go
  old: "c.rate.take(len(c.taken))"
  new: "c.rate.take(0)"
  package: broker/internal/delivery
  test: TestModel

- name: an idle group saves up without limit
  file: broker/internal/delivery/rate.go
  old: "elapsed*group.RatePerSecond, burst)"
  new: "elapsed*group.RatePerSecond, burst*1000)"
  package: broker/internal/delivery
  test: TestModel

- name: several suspects are leased at a time
  file: broker/internal/delivery/claim.go
  old: " || c.leasedSuspects > 0"
  new: ""
  package: broker/internal/delivery
  test: TestModel

- name: a shared expiry dead-letters
  file: broker/internal/delivery/expire.go
  old: "wasAlone := m.class() == suspect"
  new: "wasAlone := true"
  package: broker/internal/delivery
  test: TestOnlyTheMessageThatKeepsExpiringIsDeadLettered

- name: a busy key is read ahead without limit
  file: internal/domain/jobinfo/jobinfo.go
  old: "waiting*fewShare <"
  new: "0 <"
  package: broker/internal/delivery
  test: TestBusyKeyIsReadAheadOnlyUpToTheLimit

- name: open messages are not limited
  file: broker/internal/delivery/claim_unread.go
  old: " && c.mayOpen(partitionID)"
  new: ""
  package: broker/internal/delivery
  test: TestOpenMessagesAreLimited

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

- name: a seek leaves the cached state in use
  file: broker/internal/delivery/tx.go
  old: " || g.generation != t.lock.Locked.Generation"
  new: ""
  package: broker
  test: TestSeekPurgeAndDeletionHandleOpenMessages

- name: another tenant extends a lease
  file: broker/message_acks.go
  old: "q == nil || q.tenant != tenant"
  new: "q == nil"
  package: broker
  test: TestMessageLeasesBelongToTheirTenantAndGroup

- name: another group uses a lease
  file: broker/message_acks.go
  old: " || group.Name != name"
  new: ""
  package: broker
  test: TestMessageLeasesBelongToTheirTenantAndGroup

- name: a transaction repeats a settled ack
  file: broker/message_bundle.go
  old: "return rejected(errSettled)"
  new: "return nil"
  package: broker
  test: TestTransactionsAckSingleMessages

- name: a transaction ignores its required leases
  file: broker/message_bundle.go
  old: "s.required.byID[lease] != \"\""
  new: "true"
  package: broker
  test: TestTransactionsAckSingleMessages

- name: the mode changes under a lease
  file: pg/group_settings.go
  old: "if leased > 0 {"
  new: "if leased < 0 {"
  package: broker
  test: TestModeChangesOnlyWithoutSkipsOrRepeats

- name: a change to partition delivery repeats messages
  file: pg/group_settings.go
  old: "if settledAhead > 0 {"
  new: "if settledAhead < 0 {"
  package: broker
  test: TestModeChangesOnlyWithoutSkipsOrRepeats

- name: retention resets a cursor with open messages
  file: pg/sql/retention/retention_empty.sql
  old: "(c.group_id > 0 or c.attempt = 0)"
  new: "true"
  package: broker
  test: TestRetentionKeepsOpenMessagesAndSettledOnesStaySettled

- name: a partition claim is not charged to the rate
  file: broker/internal/delivery/rate.go
  old: "b.take(messages)"
  new: "b.take(0)"
  package: broker
  test: TestPauseAndRateApplyToTheNextPopInEveryMode

- name: a pop that has left still claims
  file: broker/internal/delivery/claim.go
  old: "if claim.abandoned() {"
  new: "if claim.abandoned() && false {"
  package: broker
  test: TestPopThatHasLeftClaimsNothing
