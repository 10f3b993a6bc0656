- name: tenants share IDs
  file: internal/feature/kafkatxn/service.go
  old: "append(k.Tenant[:], k.Name...)"
  new: "[]byte(k.Name)"
  package: internal/feature/kafkatxn
  test: TestTenantsShareNothing

- name: list reads other tenants
  file: internal/feature/kafkatxn/store/list.sql
  old: "t.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/kafkatxn
  test: TestTenantsShareNothing

- name: writers reads other tenants
  file: internal/feature/kafkatxn/store/writers.sql
  old: "p.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/kafkatxn
  test: TestTenantsShareNothing

- name: pending_offsets reads other tenants
  file: internal/feature/kafkatxn/store/pending_offsets.sql
  old: "t.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/kafkatxn
  test: TestTenantsShareNothing

- name: closing_stages reads other tenants
  file: internal/feature/kafkatxn/store/closing_stages.sql
  old: "t.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/kafkatxn
  test: TestTenantsShareNothing

- name: count_open reads other tenants
  file: internal/feature/kafkatxn/store/count_open.sql
  old: "t.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/kafkatxn
  test: TestTenantsShareNothing

- name: an old epoch is accepted
  file: internal/feature/kafkatxn/service.go
  old: "t.Producer.Epoch != producer.Epoch"
  new: "false"
  package: internal/feature/kafkatxn
  test: TestANewProducerFencesTheOldOne

- name: another producer is accepted
  file: internal/feature/kafkatxn/service.go
  old: " || t.Producer.ID != producer.ID"
  new: ""
  package: internal/feature/kafkatxn
  test: TestANewProducerFencesTheOldOne

- name: a fenced producer initializes again
  file: internal/feature/kafkatxn/begin.go
  old: "sender.Producer == t.Previous"
  new: "true"
  package: internal/feature/kafkatxn
  test: TestANewProducerFencesTheOldOne

- name: an overdue transaction commits
  file: internal/feature/kafkatxn/service.go
  old: "case t.Overdue:"
  new: "case false:"
  package: internal/feature/kafkatxn
  test: TestAnOverdueTransactionIsAbortedByWhoeverMeetsIt

- name: an addition restarts the timeout
  file: internal/feature/kafkatxn/store/save.sql
  old: "then t.changed_at"
  new: "then excluded.changed_at"
  package: internal/feature/kafkatxn
  test: TestAnOverdueTransactionIsAbortedByWhoeverMeetsIt

- name: a transaction commits across a restore
  file: internal/feature/kafkatxn/service.go
  old: "case t.Outdated:"
  new: "case false:"
  package: internal/feature/kafkatxn
  test: TestNoTransactionCommitsAcrossARestore

- name: an abort admits the producer of a lost epoch
  file: internal/feature/kafkatxn/store/save.sql
  old: "then t.history"
  new: "then excluded.history"
  package: internal/feature/kafkatxn
  test: TestNoTransactionCommitsAcrossARestore

- name: a transaction commits before the epoch of a restore has begun
  file: internal/feature/kafkatxn/service.go
  old: "return s.env.DB.ConfirmServer(ctx)"
  new: "return nil"
  package: internal/feature/kafkatxn
  test: TestATransactionAbortsAfterARestoreThatGrantsPrivilegesLast

- name: offsets commit across what looks like a crash
  file: internal/feature/kafkatxn/store/read.sql
  old: "t.groups <> '{}'"
  new: "false"
  package: internal/feature/kafkatxn
  test: TestACrashAbortsOnlyTransactionsWithAGroup

- name: a producer starts anywhere
  file: internal/feature/kafkatxn/stage.go
  old: "batch.Sequence != 0"
  new: "false"
  package: internal/feature/kafkatxn
  test: TestSequencesContinueAcrossTransactions

- name: a gap is accepted
  file: internal/feature/kafkatxn/stage.go
  old: "verdict.Outcome != sequence.New"
  new: "false"
  package: internal/feature/kafkatxn
  test: TestSequencesContinueAcrossTransactions

- name: records are staged after the end
  file: internal/feature/kafkatxn/store/lock_partitions.sql
  old: " and p.added"
  new: ""
  package: internal/feature/kafkatxn
  test: TestSequencesContinueAcrossTransactions

- name: stages take no lock
  file: internal/feature/kafkatxn/store/lock_partitions.sql
  old: "for no key update"
  new: ""
  package: internal/feature/kafkatxn
  test: TestAFirstBatchThatReachesTwoBrokersMakesOneStage

- name: commit and abort overlap
  file: internal/feature/kafkatxn/service.go
  old: "{id}, false)"
  new: "{id}, true)"
  package: internal/feature/kafkatxn
  test: TestRequestsThatReachTwoBrokersAtOnceCountOnce

- name: a commit does not lock the log
  file: internal/feature/kafkatxn/store/lock_logs.sql
  old: " for no key update"
  new: ""
  package: internal/feature/kafkatxn
  test: TestACommitFollowsAnAppendInProgress

- name: a deleted topic gets records
  file: internal/feature/kafkatxn/store/publish.sql
  old: "(select true from waggle.partition p where p.id = i.partition_id)"
  new: "true"
  package: internal/feature/kafkatxn
  test: TestRecordsOfADeletedTopicAreDropped

- name: outdated options are used
  file: internal/feature/kafkatxn/stage.go
  old: " && log.QueueVersion == request.segments[0][0].Version"
  new: ""
  package: internal/feature/kafkatxn
  test: TestStagedRecordsAreEncryptedOnceTheQueueIs

- name: timeouts are unbounded
  file: internal/feature/kafkatxn/begin.go
  old: "timeout > s.limits.Timeout"
  new: "false"
  package: internal/feature/kafkatxn
  test: TestLimitsRefuseAdditionsButNoCommit

- name: partitions are unbounded
  file: internal/feature/kafkatxn/begin.go
  old: "*added > s.limits.Partitions"
  new: "*added < 0"
  package: internal/feature/kafkatxn
  test: TestLimitsRefuseAdditionsButNoCommit

- name: groups are unbounded
  file: internal/feature/kafkatxn/begin.go
  old: "int64(len(t.Groups)) >= s.limits.Groups"
  new: "false"
  package: internal/feature/kafkatxn
  test: TestLimitsRefuseAdditionsButNoCommit

- name: open transactions are unbounded
  file: internal/feature/kafkatxn/begin.go
  old: "others >= s.limits.Open"
  new: "false"
  package: internal/feature/kafkatxn
  test: TestLimitsRefuseAdditionsButNoCommit

- name: segments are unbounded
  file: internal/feature/kafkatxn/stage.go
  old: "t.Segments+segments > r.limits.Segments"
  new: "false"
  package: internal/feature/kafkatxn
  test: TestLimitsRefuseAdditionsButNoCommit

- name: bytes are unbounded
  file: internal/feature/kafkatxn/stage.go
  old: "t.Bytes+bytes > r.limits.Bytes"
  new: "false"
  package: internal/feature/kafkatxn
  test: TestLimitsRefuseAdditionsButNoCommit

- name: offsets are unbounded
  file: internal/feature/kafkatxn/offsets.go
  old: "*bytes > s.limits.OffsetBytes"
  new: "*bytes < 0"
  package: internal/feature/kafkatxn
  test: TestLimitsRefuseAdditionsButNoCommit

- name: names are unbounded
  file: internal/feature/kafkatxn/service.go
  old: "len(key.Name) > maxName"
  new: "false"
  package: internal/feature/kafkatxn
  test: TestLimitsRefuseAdditionsButNoCommit

- name: an old member adds offsets
  file: internal/feature/kafkatxn/offsets.go
  old: "!allowed()"
  new: "allowed == nil"
  package: internal/feature/kafkatxn
  test: TestOnlyCurrentMembersAddOffsets

- name: pending offsets look stable
  file: internal/frontend/kafka/group_offsets.go
  old: "err == nil && stable"
  new: "false"
  package: internal/feature/kafkatxn
  test: TestOffsetsAreUnstableUntilTheirTransactionEnds

- name: a commit overtakes a seek
  file: internal/feature/kafkatxn/store/lock_offsets.sql
  old: "for update"
  new: ""
  package: internal/feature/kafkatxn
  test: TestASeekDiscardsThePendingOffsetsOfItsPartitions

- name: the end of a log does not wait
  file: internal/feature/kafkatxn/offsets.go
  old: "open[stage.Partition] = true"
  new: "open[stage.Partition] = false"
  package: internal/feature/kafkatxn
  test: TestTheEndOfALogWaitsForTransactionsWithOffsets

- name: a late commit ends the next transaction
  file: internal/feature/kafkatxn/stale.go
  old: "unchanged < waited"
  new: "false"
  package: internal/feature/kafkatxn
  test: TestADelayedCommitSparesTheNextTransaction

- name: a late initialization fences its own producer
  file: internal/feature/kafkatxn/begin.go
  old: "t = locked[id]\n\t\t\tif err := sender.checkFresh(t)"
  new: "t = locked[id]\n\t\t\tif err := sender.checkFresh(nil)"
  package: internal/feature/kafkatxn
  test: TestADelayedInitSparesItsOwnProducer

- name: a request of a closed connection commits
  file: internal/frontend/kafka/transaction_apis.go
  old: "Gone: c.gone"
  new: "Gone: nil"
  package: internal/feature/kafkatxn
  test: TestARequestOfAClosedConnectionChangesNothing
