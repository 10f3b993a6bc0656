- name: a replayed row keeps its transaction ID
  file: internal/feature/outbox/replay.go
  old: 'fmt.Sprintf("%s:replay:%s", item.TransactionID, id)'
  new: 'fmt.Sprintf("%s%.0s", item.TransactionID, id)'
  package: internal/feature/outbox
  test: TestEachReplayDeliversARowOnce

- name: a repeat of a replayed row gets another transaction ID
  file: internal/feature/outbox/replay.go
  old: 'item.TransactionID, id)'
  new: 'item.TransactionID, id.String()+uuid.NewString())'
  package: internal/feature/outbox
  test: TestEachReplayDeliversARowOnce

- name: a later batch of a replay overtakes
  file: internal/feature/outbox/replay.go
  old: 'table.Pending(ctx, s.poll(0, skip))'
  new: 'rows, nil'
  package: internal/feature/outbox
  test: TestALaterBatchOfAReplayDoesNotOvertake

- name: a replay follows new rows
  file: internal/feature/outbox/replay.go
  old: 'Sequence + 1, Last: span.Last}'
  new: 'Sequence + 1, Last: span.Last + 1}'
  package: internal/feature/outbox
  test: TestAReplayEndsAlthoughRowsBecomeSentMeanwhile

- name: a request of a replay has no time limit
  file: internal/feature/outbox/replay.go
  old: 'time.Since(began) >= limits.writing'
  new: 'time.Since(began) < 0'
  package: internal/feature/outbox
  test: TestAReplayEndsAlthoughRowsBecomeSentMeanwhile

- name: a replay takes rows out of order
  file: internal/feature/outbox/store/replay_list.sql
  old: 'order by sequence'
  new: 'order by sequence desc'
  package: internal/feature/outbox
  test: TestAReplayEndsAlthoughRowsBecomeSentMeanwhile

- name: a replay selects unsent rows
  file: internal/feature/outbox/store/replay_rows.sql
  old: '"state" = ''sent'''
  new: 'true'
  package: internal/feature/outbox
  test: TestAReplaySelectsSentRowsThatMeetAllFilters

- name: a replay resets a row that is no longer sent
  file: internal/feature/outbox/store/replay_lock.sql
  old: '"state" = ''sent'''
  new: 'true'
  package: internal/feature/outbox
  test: TestAReplayWaitsForALockedRowAndRunsAlone

- name: concurrent requests of a replay take a row twice
  file: internal/feature/outbox/store/replay_lock.sql
  old: '$3) = 0'
  new: '$3) >= 0'
  package: internal/feature/outbox
  test: TestAReplayWaitsForALockedRowAndRunsAlone

- name: replays take both connections of a table
  file: internal/feature/outbox/replay.go
  old: '!r.replaying.CompareAndSwap(false, true)'
  new: 'false'
  package: internal/feature/outbox
  test: TestAReplayWaitsForALockedRowAndRunsAlone

- name: a replay needs no filter
  file: internal/feature/outbox/replay_request.go
  old: 'request.Topic == "" &&'
  new: 'false &&'
  package: internal/feature/outbox
  test: TestInvalidReplaysAreRefused

- name: a replay takes any number of IDs
  file: internal/feature/outbox/replay_request.go
  old: 'len(request.IDs) > maxReplayIDs'
  new: 'false'
  package: internal/feature/outbox
  test: TestInvalidReplaysAreRefused

- name: a replay ignores unknown fields
  file: api/outbox_replay.go
  old: 'decoder.DisallowUnknownFields()'
  new: 'decoder.UseNumber()'
  package: internal/feature/outbox
  test: TestAReplayIsDeliveredOnceThroughAKill

- name: pruning trusts a stale updated_at
  file: internal/storage/usertable/store/prune_inbox_by_update.sql
  old: 'greatest("created_at", "processed_at")'
  new: '"created_at"'
  package: internal/storage/usertable/store
  test: TestPruningAnInboxCountsFromTheLastChange

- name: pruning by updated_at deletes unfinished rows
  file: internal/storage/usertable/store/prune_inbox_by_update.sql
  old: '"state" = ''processed'''
  new: 'true'
  package: internal/storage/usertable/store
  test: TestPruningAnInboxCountsFromTheLastChange

- name: pruning by updated_at deletes another source's rows
  file: internal/storage/usertable/store/prune_inbox_by_update.sql
  old: '"source" = $2'
  new: '$2::text is not null'
  package: internal/storage/usertable/store
  test: TestPruningAnInboxCountsFromTheLastChange

- name: a correlation ID has any length
  file: internal/storage/usertable/store/optional.go
  old: 'len(kept) == maxCorrelationID'
  new: 'false'
  package: internal/storage/usertable/store
  test: TestCorrelationIDsAreCleaned
