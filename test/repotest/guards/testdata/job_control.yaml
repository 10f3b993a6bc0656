- name: a name finds another tenant's queue
  file: internal/feature/job/store/find_scope.sql
  old: "q.tenant = $1 and "
  new: ""
  package: internal/feature/job
  test: TestTenantsDoNotReachEachOthersJobs

- name: a name finds another tenant's timer
  file: internal/feature/job/store/find_scope.sql
  old: "t.tenant = $1 and "
  new: ""
  package: internal/feature/job
  test: TestTenantsDoNotReachEachOthersJobs

- name: a name finds another tenant's cancelled timer
  file: internal/feature/job/store/find_scope.sql
  old: "c.tenant = $1 and "
  new: ""
  package: internal/feature/job
  test: TestTenantsDoNotReachEachOthersJobs

- name: a cancellation deletes another tenant's timer
  file: internal/feature/job/store/cancel_timer.sql
  old: "t.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/job
  test: TestTenantsDoNotReachEachOthersJobs

- name: an ID leads to another queue
  file: internal/feature/job/store/find_slot.sql
  old: "p.queue_id = $1"
  new: "$1::bigint is not null"
  package: internal/feature/job
  test: TestTenantsDoNotReachEachOthersJobs

- name: an ID names the message that took its place
  file: internal/feature/job/find.go
  old: "!= place.Millis"
  new: "< 0"
  package: internal/feature/job
  test: TestAnIDFromBeforeAFailoverNamesNoOtherJob

- name: a direct claim leases a cancelled job
  file: broker/internal/delivery/store/direct_claim.sql
  old: "m.record_offset >= i.first"
  new: "false"
  package: internal/feature/job
  test: TestWritesInOneRoundTripKeepCancellations

- name: a direct ack forgets a cancellation
  file: broker/internal/delivery/direct_plan.go
  old: " || m.cancelled"
  new: ""
  package: internal/feature/job
  test: TestWritesInOneRoundTripKeepCancellations

- name: a direct ack loses its result
  file: broker/internal/delivery/direct_plan.go
  old: "if r.jobs.History {"
  new: "if false {"
  package: internal/feature/job
  test: TestOnlyTheLeaseHolderWritesAResult

- name: positions from before the first cancellation are used
  file: broker/internal/delivery/tx.go
  old: "if !t.lacksColumns() {"
  new: "if true {"
  package: internal/feature/job
  test: TestACancellationHoldsOnABrokerThatHasCachedTheGroup

- name: rows are loaded without their cancellations
  file: broker/internal/delivery/store/load.go
  old: "len(l.Rows) > 0"
  new: "false"
  package: internal/feature/job
  test: TestACancellationHoldsOnABrokerThatHasCachedTheGroup

- name: an ack without a lease opens a cancelled job
  file: broker/internal/delivery/ack.go
  old: "if !cancelled && "
  new: "if (true || cancelled) && "
  package: internal/feature/job
  test: TestAnAckWithoutALeaseOpensNoCancelledJob

- name: partition delivery runs cancelled jobs
  file: pg/cancellations.go
  old: "if pending {"
  new: "if false {"
  package: internal/feature/job
  test: TestPartitionDeliveryWaitsForCancelledJobsToBePassed

- name: the leader deletes an unread cancellation
  file: internal/feature/job/store/expire.sql
  old: "m.record_offset <= "
  new: "m.record_offset - 1 <= "
  package: internal/feature/job
  test: TestTheLeaderDeletesOnlyWhatIsNoLongerNeeded

- name: a result needs no lease
  file: broker/internal/delivery/ack.go
  old: " || ack.Lease == uuid.Nil && ack.OneOf == nil"
  new: ""
  package: internal/feature/job
  test: TestOnlyTheLeaseHolderWritesAResult

- name: progress needs no lease
  file: broker/internal/delivery/lease.go
  old: "; !held {"
  new: "; !held && m == nil {"
  package: internal/feature/job
  test: TestAStatusHasEveryAttemptAndOutlivesTheMessage

- name: history is stored unencrypted
  file: broker/internal/delivery/history.go
  old: "!g.policy.SealsLetters ||"
  new: "true ||"
  package: internal/feature/job
  test: TestTheHistoryOfAnEncryptedQueueIsEncrypted

- name: attempts pile up
  file: broker/internal/delivery/store/history.go
  old: "len(trimmed) > 0"
  new: "false"
  package: internal/feature/job
  test: TestTheHistoryOfOneJobIsBounded

- name: waits are not limited
  file: internal/feature/job/status.go
  old: "> maxWaits"
  new: "< 0"
  package: internal/feature/job
  test: TestWaitsAreBounded
