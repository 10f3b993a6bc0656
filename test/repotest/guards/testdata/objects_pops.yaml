- name: autoAck commits before the read
  file: broker/dispatch.go
  old: " || o.EverTiered()"
  new: ""
  package: broker
  test: TestAutoAckSurvivesStaleOptionsAndALeaseThatExpiresDuringTheRead

- name: autoAck commits for a client that has left
  file: broker/claimed_parts.go
  old: "return ctx.Err() //"
  new: "return nil //"
  package: broker
  test: TestAutoAckCommitsNothingForAClientThatLeftDuringTheRead

- name: a read outlasts its lease
  file: broker/claimed_parts.go
  old: "*time.Second/4"
  new: "*time.Second"
  package: broker
  test: TestAReadUsesAtMostAQuarterOfTheLease

- name: a claim keeps its unreadable records
  file: broker/stall.go
  old: "BatchEnd: offset - 1"
  new: "BatchEnd: c.Last"
  package: broker
  test: TestAFilterDoesNotSkipAnUnreadableSegment

- name: a filter skips an unreadable segment
  file: broker/stall.go
  old: "c.Segments[:s.position]"
  new: "c.Segments[:]"
  package: broker
  test: TestAFilterDoesNotSkipAnUnreadableSegment

- name: an unreadable body moves a conflating cursor
  file: broker/stall.go
  old: "undo.Committed = -1"
  new: "undo.Committed += 0"
  package: broker
  test: TestAStoreOutageCostsNoPopAMessageOrAnAttempt

- name: an unreadable body counts as a delivery
  file: broker/stall.go
  old: "return undo"
  new: "undo.Attempt++; return undo"
  package: broker
  test: TestTheDeliveryLimitCountsOnlyReadableDeliveries

- name: a stalled partition looks empty
  file: broker/park.go
  old: "case unreadable != nil:"
  new: "case false:"
  package: broker
  test: TestAStoreOutageCostsNoPopAMessageOrAnAttempt

- name: a seek leaves a partition stalled
  file: broker/ready.go
  old: " || e.state == stalled"
  new: ""
  package: broker
  test: TestAPartitionStopsExactlyAtAMissingObject

- name: an unreadable dead letter is dropped
  file: broker/ack_tiered.go
  old: "0, errBodyAbsent"
  new: "0, errRecordRemoved"
  package: broker
  test: TestOnlyTheDeadLetterOfAnAckNeedsTheStore

- name: a completion passes an unreadable dead letter
  file: broker/ack_tiered.go
  old: " && item.Offset < offset"
  new: ""
  package: broker
  test: TestOnlyTheDeadLetterOfAnAckNeedsTheStore

- name: an ack downloads under its lock
  file: broker/ack_tiered.go
  old: "!b.config.Objects.ResolveCached(&stored.Body, objectread.Random)"
  new: "b.config.Objects.ResolveOne(b.ctx, &stored.Body, objectread.Random) != nil"
  package: broker
  test: TestAnAckDownloadsWithoutLocksAndAfterItsCompletions

- name: a download holds the admission capacity of pushes
  file: broker/ack_tiered.go
  old: "u.room.Release()"
  new: ""
  package: broker
  test: TestATransactionDownloadsItsDeadLettersWhileItHoldsNothing
