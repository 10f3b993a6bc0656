- name: a reference commits after a failed upload
  file: internal/feature/tiering/upload.go
  old: "return fmt.Errorf(\"upload: %w\", err)"
  new: "return nil"
  package: internal/feature/tiering
  test: TestAFailedUploadIsReportedAndRepeated

- name: a name is used again
  file: internal/feature/tiering/names.go
  old: "rand.Text()[:randomLength]"
  new: "rand.Text()[:0] + strings.Repeat(\"A\", randomLength)"
  package: internal/feature/tiering
  test: TestNamesAreUniqueAndKeepTheirForms

- name: a replaced leader writes references
  file: pg/fenced_write.go
  old: "return f.sendFence(ctx, tx, batch)"
  new: "return nil"
  package: internal/feature/tiering
  test: TestALateCommitIsRefused

- name: a replaced leader deletes beacons
  file: internal/feature/tiering/beacon.go
  old: "KnownBeacons(ctx, s.fenced"
  new: "KnownBeacons(ctx, s.db"
  package: internal/feature/tiering
  test: TestAReplacedLeaderDeletesNothing

- name: a marked object gains a reference
  file: internal/feature/tiering/store/claim_object.sql
  old: " and delete_after is null"
  new: " and true"
  package: internal/feature/tiering
  test: TestALateCommitIsRefused

- name: a running upload is marked
  file: internal/feature/tiering/store/unused_page.sql
  old: "interval '10 minutes'"
  new: "interval '0'"
  package: internal/feature/tiering
  test: TestALateCommitIsRefused

- name: a removed body returns
  file: internal/feature/tiering/store/rewrite.sql
  old: "s.xmin::text::bigint = i.version"
  new: "true"
  package: internal/feature/tiering
  test: TestAPurgedBodyDoesNotComeBack

- name: a queue that is not tiered gains references
  file: internal/feature/tiering/store/segments.go
  old: "isTiered && hasFormat"
  new: "isTiered && false || hasFormat"
  package: internal/feature/tiering
  test: TestChangesDuringAnUploadPreventTheReplacement

- name: a queue of an earlier format gains references
  file: internal/feature/tiering/store/lock_queue.sql
  old: "q.write_format >= 5"
  new: "true"
  package: internal/feature/tiering
  test: TestChangesDuringAnUploadPreventTheReplacement

- name: a replacement waits for a segment
  file: internal/feature/tiering/store/rewrite.sql
  old: "update skip locked"
  new: "update"
  package: internal/feature/tiering
  test: TestALockedSegmentIsNeitherAwaitedNorForgotten

- name: progress passes a body that has not moved
  file: internal/feature/tiering/plan.go
  old: "progress[i].Next = stop"
  new: "_, _ = i, stop"
  package: internal/feature/tiering
  test: TestALockedSegmentIsNeitherAwaitedNorForgotten

- name: young bodies move
  file: internal/feature/tiering/plan.go
  old: "c.Age < p.rules.age()"
  new: "false"
  package: internal/feature/tiering
  test: TestOldBodiesMoveAndComeBack

- name: small bodies move
  file: internal/feature/tiering/plan.go
  old: "c.Size < minBodySize"
  new: "c.Size == 0"
  package: internal/feature/tiering
  test: TestOldBodiesMoveAndComeBack

- name: objects have no size limit
  file: internal/feature/tiering/plan.go
  old: "p.size+c.Size > p.limit"
  new: "false"
  package: internal/feature/tiering
  test: TestObjectsAreFullAndQueuesTakeTurns

- name: uploads take no memory from the budget
  file: internal/feature/tiering/upload.go
  old: "hold.Resize(ctx, object.Size,"
  new: "hold.Resize(ctx, 0,"
  package: internal/feature/tiering
  test: TestObjectsAreFullAndQueuesTakeTurns

- name: bodies left to retention never move
  file: internal/feature/tiering/plan.go
  old: "at.SkippedTo = c.Next"
  new: "at.SkippedTo = 0"
  package: internal/feature/tiering
  test: TestBodiesLeftToRetentionMoveWhenItIsExtended

- name: the marker goes while references remain
  file: internal/feature/tiering/store/finish_return.sql
  old: "where o.queue_id = $1"
  new: "where false"
  package: internal/feature/tiering
  test: TestTheWayBackPassesADamagedObject

- name: returned bodies never move again
  file: internal/feature/tiering/store/reset_progress.sql
  old: "where partition_id"
  new: "where false and partition_id"
  package: internal/feature/tiering
  test: TestTheWayBackPassesADamagedObject

- name: a used object is marked
  file: internal/feature/tiering/store/mark.sql
  old: "s.object_id = o.id"
  new: "false"
  package: internal/feature/tiering
  test: TestAnObjectIsDeletedOnlyAfterItsWholeDelay

- name: an object is deleted without its delay
  file: internal/feature/tiering/store/mark.sql
  old: "(select delete_delay from waggle.object_state)"
  new: "interval '0'"
  package: internal/feature/tiering
  test: TestAnObjectIsDeletedOnlyAfterItsWholeDelay

- name: deletion trusts one clock
  file: internal/feature/tiering/store/due_objects.sql
  old: "least(now(),"
  new: "greatest(now(),"
  package: internal/feature/tiering
  test: TestBothClocksMustShowThatTheDelayHasPassed

- name: marking trusts one clock
  file: internal/feature/tiering/sweeper.go
  old: "page.IDs, storeNow)"
  new: "page.IDs, time.Time{})"
  package: internal/feature/tiering
  test: TestBothClocksMustShowThatTheDelayHasPassed

- name: a shorter delay applies to objects that are unused already
  file: internal/feature/tiering/delay.go
  old: "delay < old"
  new: "old < 0"
  package: internal/feature/tiering
  test: TestAChangeOfTheDelayNeverBringsADeletionForward

- name: a shorter delay applies to marked objects
  file: internal/feature/tiering/store/set_delay.sql
  old: "delete_after < marked_at + $1::interval"
  new: "true"
  package: internal/feature/tiering
  test: TestAChangeOfTheDelayNeverBringsADeletionForward

- name: the delay has no minimum
  file: internal/feature/tiering/delay.go
  old: "delay < MinDeleteDelay"
  new: "false"
  package: internal/feature/tiering
  test: TestAChangeOfTheDelayNeverBringsADeletionForward

- name: an unknown beacon stops nothing
  file: internal/feature/tiering/sweeper.go
  old: "!found.stoppedUntil.IsZero()"
  new: "false"
  package: internal/feature/tiering
  test: TestAPhysicalCopyAndItsOriginalStopEachOther

- name: a beacon lasts only for the reader's delay
  file: internal/feature/tiering/beacon.go
  old: "max(b.delay, delay)"
  new: "delay"
  package: internal/feature/tiering
  test: TestAPhysicalCopyAndItsOriginalStopEachOther

- name: a copy trusts the beacons of its original
  file: internal/feature/tiering/store/known_beacons.sql
  old: "b.inherited_at is not null"
  new: "false"
  package: internal/feature/tiering
  test: TestACopyKeepsTheDelayOfAStoppedOriginal

- name: inherited objects are deleted
  file: internal/feature/tiering/store/due_objects.sql
  old: "o.name ~ $1::text"
  new: "$1::text is not null"
  package: internal/feature/tiering
  test: TestInheritedObjectsAreDeletedOnlyAfterAnAdoption

- name: a copy inherits an adoption
  file: internal/feature/tiering/store/state.sql
  old: "t.adopted_by = i.cluster_id"
  new: "true"
  package: internal/feature/tiering
  test: TestInheritedObjectsAreDeletedOnlyAfterAnAdoption

- name: the objects of a running cluster are adopted
  file: internal/feature/tiering/adopt.go
  old: "age < silence"
  new: "false"
  package: internal/feature/tiering
  test: TestInheritedObjectsAreDeletedOnlyAfterAnAdoption

- name: names of another form count as unknown objects
  file: internal/feature/tiering/verify.go
  old: "ownForm.MatchString(info.Name)"
  new: "ownForm != nil"
  package: internal/feature/tiering
  test: TestARestoreReadsEverythingAndFindsLaterObjects

- name: another location is accepted
  file: internal/feature/tiering/location.go
  old: "recorded == bucket.Location()"
  new: "true"
  package: internal/feature/tiering
  test: TestOnlyTheRecordedStoreIsUsed

- name: a store at another endpoint is accepted
  file: internal/feature/tiering/confirmed.go
  old: "return ErrWrongStore"
  new: "return nil"
  package: internal/feature/tiering
  test: TestOnlyTheRecordedStoreIsUsed

- name: a reference names an object that cannot be read
  file: internal/feature/tiering/upload.go
  old: "return errNotStored"
  new: "return nil"
  package: internal/feature/tiering
  test: TestBodiesStayUnlessTheirObjectCanBeRead

- name: each attempt during an outage registers an object
  file: internal/feature/tiering/upload.go
  old: "m.uploadFailed = true"
  new: "m.uploadFailed = false"
  package: internal/feature/tiering
  test: TestAnOutageRegistersOnlyOneObject

- name: the backlog of a group without a cursor is left to retention
  file: internal/feature/tiering/store/candidates.sql
  old: "g.registered_at is not null"
  new: "false"
  package: internal/feature/tiering
  test: TestTheBacklogOfAGroupWithoutACursorMoves

- name: a body is left to retention for ever
  file: internal/feature/tiering/queue.go
  old: " && remaining > -retentionGrace.Seconds()"
  new: ""
  package: internal/feature/tiering
  test: TestBodiesThatRetentionFailsToRemoveMove

- name: a store that is swapped during an upload gets bodies
  file: internal/feature/tiering/confirmed.go
  old: "c.proofs...)\n\tif errors"
  new: ")\n\tif errors"
  package: internal/feature/tiering
  test: TestASwapAtAnyRequestLosesNoBody

- name: an outdated copy of the store gets bodies
  file: internal/feature/tiering/ownership.go
  old: "timeOf(b.Name) >= since"
  new: "true"
  package: internal/feature/tiering
  test: TestAnOutdatedCopyOfTheStoreIsRefused

- name: one stray object identifies a store
  file: internal/feature/tiering/ownership.go
  old: "traces.Oldest, traces.Newest"
  new: "traces.Newest"
  package: internal/feature/tiering
  test: TestWhatAnEarlierReleaseLeftInAMountPointProvesNothing
