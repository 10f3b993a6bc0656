- name: a partition without open messages waits at maxOpen
  file: broker/internal/delivery/limits.go
  old: "return p == nil || jobinfo"
  new: "return p != nil && jobinfo"
  package: broker/internal/delivery
  test: TestAPartitionWithoutOpenMessagesIsReadAtTheLimit

- name: waiting jobs use up maxOpen
  file: internal/domain/jobinfo/jobinfo.go
  old: "const fewShare = 8"
  new: "const fewShare = 0"
  package: broker/internal/delivery
  test: TestWaitingJobsLeaveRoomForOtherPartitions

- name: open messages take every delivery
  file: broker/internal/delivery/claim.go
  old: "if c.unreadIsOwed {"
  new: "if false {"
  package: broker/internal/delivery
  test: TestOneKeysBacklogDoesNotTakeEveryDelivery

- name: a FIFO group takes every delivery near maxOpen
  file: broker/internal/delivery/claim.go
  old: " && !c.nearMaxOpen(0)"
  new: ""
  package: broker/internal/delivery
  test: TestAKeyThatFillsEveryClaimLeavesTurnsNearTheLimit

- name: open messages exceed maxInFlightPerPartition
  file: broker/internal/delivery/claim.go
  old: "c.limitRoom(c.allowedIn(partitionID))"
  new: "0"
  package: broker/internal/delivery
  test: TestModel

- name: unread messages exceed maxInFlightPerPartition
  file: broker/internal/delivery/claim_unread.go
  old: "c.limitRoom(c.allowedIn(partitionID))"
  new: "0"
  package: broker/internal/delivery
  test: TestModel

- name: a receipt exceeds maxInFlightPerPartition
  file: broker/internal/delivery/receipt.go
  old: "r.allowedIn(change.Partition) == 0"
  new: "false"
  package: broker/internal/delivery
  test: TestAnExpiredReceiptCannotExceedThePartitionsLimit

- name: a partition exceeds its fair share
  file: broker/internal/delivery/claim_fair.go
  old: "c.limitRoom(w.messages)"
  new: "0"
  package: broker/internal/delivery
  test: TestAFairClaimIsSplitOverOpenAndUnreadWork

- name: a cancelled job is retried
  file: broker/internal/delivery/reject.go
  old: "case m.cancelled:"
  new: "case false:"
  package: broker/internal/delivery
  test: TestModel

- name: a cancelled job is given back
  file: broker/internal/delivery/lease.go
  old: "if m.cancelled {\n\t\tr.end"
  new: "if false {\n\t\tr.end"
  package: broker/internal/delivery
  test: TestModel

- name: a cancelled job outlives its lease
  file: broker/internal/delivery/expire.go
  old: "if m.cancelled {"
  new: "if false {"
  package: broker/internal/delivery
  test: TestModel

- name: a cancelled job is read
  file: broker/internal/delivery/claim_unread.go
  old: "if c.jobs.Cancels {"
  new: "if false {"
  package: broker/internal/delivery
  test: TestModel

- name: a load keeps rows that were deleted between its pages
  file: broker/internal/delivery/load.go
  old: "deleted[id] = true"
  new: "deleted[id] = false"
  package: broker/internal/delivery
  test: TestALoadInPagesFollowsTheChangesBetweenThem

- name: the cache ignores its budget
  file: broker/internal/delivery/engine.go
  old: "<= e.config.CacheBytes"
  new: "> 0"
  package: broker/internal/delivery
  test: TestTheCacheEvictsOnlyWhatDoesNotFit

- name: removals pile up
  file: broker/internal/delivery/removed.go
  old: "excess <= 0 ||"
  new: "true ||"
  package: broker/internal/delivery
  test: TestWaitingRemovalsAreBounded

- name: a compacted message holds its key
  file: internal/feature/compaction/remove.go
  old: "rewritten, r.Lows, r.Highs"
  new: "rewritten, nil, nil"
  package: internal/feature/compaction
  test: TestARemovedMessageFreesItsKey

- name: a message that was leased at its removal holds its key
  file: broker/internal/delivery/removed.go
  old: "left.truncated || leased"
  new: "left.truncated && leased"
  package: internal/feature/job
  test: TestAJobThatIsPurgedWhileItRunsFreesItsKeyWhenItFails

- name: a direct claim exceeds maxInFlightPerPartition
  file: broker/internal/delivery/direct_plan.go
  old: "r.lowestLeaseLimit()"
  new: "MaxOpen"
  package: internal/feature/job
  test: TestLimitsHoldForJobsThatAreClaimedWithTheirPush

- name: a direct claim exceeds maxOpen
  file: broker/internal/delivery/direct_plan.go
  old: "r.nearMaxOpen(store.MaxDirectRows*rowSpan + MaxDirectClaim)"
  new: "false"
  package: internal/feature/job
  test: TestLimitsHoldForJobsThatAreClaimedWithTheirPush

- name: a new partition loses its fair turn
  file: broker/internal/delivery/claim_fair.go
  old: "if at.noCursor && !at.gone {"
  new: "if at.noCursor && at.gone {"
  package: internal/feature/job
  test: TestANewPartitionGetsItsShareOfTheNextFairPop
