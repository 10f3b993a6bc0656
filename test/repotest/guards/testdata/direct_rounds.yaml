- name: a claim takes a busy key
  file: broker/internal/delivery/store/direct_claim.sql
  old: "in l.hashes) > 0"
  new: "in l.hashes) < 0"
  package: broker
  test: TestADirectClaimIsCheckedByTheDatabase

- name: a claim passes unread messages
  file: broker/internal/delivery/store/direct_claim.sql
  old: "c.next = i.first"
  new: "c.next <= i.first"
  package: broker
  test: TestADirectClaimIsCheckedByTheDatabase

- name: a claim exceeds maxInFlight
  file: broker/internal/delivery/store/direct_claim.sql
  old: "<= $8::int"
  new: "<= $8::int + 1"
  package: broker
  test: TestADirectClaimIsCheckedByTheDatabase

- name: a claim trusts a part of the rows
  file: broker/internal/delivery/store/direct_claim.sql
  old: "count(*) <= $4"
  new: "true"
  package: broker
  test: TestADirectClaimIsCheckedByTheDatabase

- name: a claim takes a deleted record
  file: broker/internal/delivery/store/direct_claim.sql
  old: ", 0) <= i.first"
  new: ", 0) >= 0"
  package: broker
  test: TestADirectClaimIsCheckedByTheDatabase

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

- name: an ack ignores the deadline
  file: broker/internal/delivery/store/direct_ack.sql
  old: "l.due_at > clock_timestamp()"
  new: "true"
  package: broker
  test: TestADirectAckIsCheckedByTheDatabase

- name: an ack ignores replaced rows
  file: broker/internal/delivery/store/direct_ack.sql
  old: "= cardinality($6)"
  new: "<= cardinality($6)"
  package: broker
  test: TestADirectAckIsCheckedByTheDatabase

- name: an ack commits past open messages
  file: broker/internal/delivery/store/direct_ack.sql
  old: "coalesce(s.lowest_open - 1, c.attempt_offset)"
  new: "c.attempt_offset"
  package: broker
  test: TestKeyDeliveryMatchesAModelOnThreeBrokers

- name: a claim takes a key twice
  file: broker/internal/delivery/direct_plan.go
  old: "records[:i]"
  new: "records[i:i]"
  package: broker
  test: TestADirectClaimKeepsTheRulesOfOtherClaims

- name: a claim ignores pauses, rates and delays
  file: broker/internal/delivery/direct_plan.go
  old: "if heldBack ||"
  new: "if heldBack && false ||"
  package: broker
  test: TestADirectClaimKeepsTheRulesOfOtherClaims

- name: a claim ignores the filter
  file: broker/internal/delivery/direct_plan.go
  old: "!r.filter.Match(record.Metadata, record.Payload)"
  new: "false"
  package: broker
  test: TestADirectClaimKeepsTheRulesOfOtherClaims

- name: a claim ignores maxBytes
  file: broker/internal/delivery/direct_plan.go
  old: "bytes > claim.MaxBytes"
  new: "bytes < 0"
  package: broker
  test: TestADirectClaimKeepsTheRulesOfOtherClaims

- name: a claim ignores its batch size
  file: broker/internal/delivery/direct_plan.go
  old: "min(d.taker.claim.Batch, MaxDirectClaim)"
  new: "MaxDirectClaim"
  package: broker
  test: TestADirectClaimKeepsTheRulesOfOtherClaims

- name: a rider ignores its batch size
  file: broker/internal/delivery/rider.go
  old: "min(claim.Batch, MaxDirectClaim)"
  new: "MaxDirectClaim"
  package: broker
  test: TestADirectClaimKeepsTheRulesOfOtherClaims

- name: a repeated write does not wait for standbys
  file: broker/internal/delivery/direct.go
  old: "{Locks: d.write.Queue}"
  new: "{Locks: d.write.Queue, Relaxed: true}"
  package: broker
  test: TestDirectWritesSurviveALostConnection

- name: a failed claim fails its push
  file: pg/flush_extended.go
  old: "if refused &&"
  new: "if false && refused &&"
  package: broker
  test: TestAClaimThatFailsDoesNotFailItsPush

- name: a reservation is never given up
  file: broker/message_reserve.go
  old: "w.wakePeers(j.set, j.messages.reserved)"
  new: ""
  package: broker
  test: TestPeersAreWokenForWhatTheSenderLeaves

- name: overlapping flushes share a partition
  file: broker/lane_overlap.go
  old: "l.setAside(f.parts[0].partition)"
  new: ""
  package: broker
  test: TestOverlappingFlushesKeepAPartitionInOrder

- name: a merged wake keeps its claimed groups
  file: mesh/pending.go
  old: "w.claimed != wake.Claimed"
  new: "false"
  package: mesh
  test: TestClaimedGroupsAreKeptOnlyIfTheyHoldForTheWholeItem

- name: a direct claim has no partition limit
  file: broker/internal/delivery/direct_plan.go
  old: "len(partitions) > claim.Partitions"
  new: "false"
  package: broker/internal/delivery
  test: TestADirectClaimKeepsThePartitionLimit

- name: a direct claim has no size limit
  file: broker/internal/delivery/direct_plan.go
  old: "min(d.taker.claim.Batch, MaxDirectClaim)"
  new: "d.taker.claim.Batch"
  package: broker
  test: TestALargePushIsClaimedInAnOrdinaryRound

- name: reservations have no limit
  file: broker/message_reserve.go
  old: "len(r.partitions) == maxReserved"
  new: "false"
  package: broker
  test: TestReservationsAreBounded

- name: a rider has no lock time limit
  file: broker/internal/delivery/rider.go
  old: "write.LockTimeout = riderLockTimeout"
  new: ""
  package: broker
  test: TestAnOverlappingFlushGivesUpOnALockedGroup

- name: eviction drops a limit
  file: broker/internal/delivery/engine.go
  old: "uncachedView(g.view.Load().limited)"
  new: "uncachedView(false)"
  package: broker/internal/delivery
  test: TestAnEvictedGroupIsStillAtItsLimit

- name: a failed attempt hides the end of a limit
  file: broker/internal/delivery/round.go
  old: "events = append(events, event)"
  new: "events = []*Event{event}"
  package: broker
  test: TestTheEndOfALimitIsNotMissed

- name: the change log has no limit
  file: broker/internal/delivery/store/direct.go
  old: "[]any{trimEvery, keptChanges}"
  new: "[]any{trimEvery, 1 << 30}"
  package: broker
  test: TestDirectWritesTrimTheChangeLog

- name: filters are not limited to rounds
  file: broker/internal/delivery/rider.go
  old: "g.filter != nil"
  new: "false"
  package: broker
  test: TestAFilterDoesNotRunInAFlush
