- name: a read finds another tenant's queue
  file: internal/feature/compaction/store/find_target.sql
  old: "q.tenant = $1::uuid"
  new: "$1::uuid is not null"
  package: internal/feature/compaction
  test: TestLatestRefuses

- name: a former leader compacts
  file: internal/feature/compaction/job.go
  old: "return j.fenced.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {"
  new: "_ = pgx.ErrNoRows\n\treturn j.env.DB.Write(ctx, func(tx pg.Tx) error {"
  package: internal/feature/compaction
  test: TestAFormerLeaderChangesNothing

- name: compaction is enabled before its migration
  file: broker/compaction.go
  old: "if sent[\"compaction\"] != true {"
  new: "if true || sent[\"compaction\"] != true {"
  package: internal/feature/compaction
  test: TestCompactionNeedsAFinalizedDatabase

- name: a key supersedes one in another partition
  file: internal/feature/compaction/index.go
  old: "partitionKey{h.Partition, entry.Hash}"
  new: "partitionKey{0, entry.Hash}"
  package: internal/feature/compaction
  test: TestOnlySupersededRecordsOfTheSamePartitionAreRemoved

- name: young messages are removed
  file: internal/feature/compaction/queue.go
  old: "-seconds(q.options.CompactionDelaySeconds)"
  new: "0"
  package: internal/feature/compaction
  test: TestYoungMessagesAreKept

- name: a tombstone's time starts before its older values are gone
  file: internal/feature/compaction/store/clear_tombstones.sql
  old: "where r.index_id = $1"
  new: "where false"
  package: internal/feature/compaction
  test: TestATombstoneOutlivesItsOlderValues

- name: a tombstone goes while caches hold its older values
  file: internal/feature/compaction/queue.go
  old: "max(seconds(q.options.TombstoneSeconds), cacheGrace)"
  new: "seconds(q.options.TombstoneSeconds)"
  package: internal/feature/compaction
  test: TestATombstoneOutlivesTheCaches

- name: cached segments of compacted queues never expire
  file: broker/internal/tail/compacted.go
  old: "return compacted &&"
  new: "return false && compacted &&"
  package: broker/internal/tail
  test: TestSegmentsOfCompactedQueuesExpireWhileInUse

- name: hashes are dropped within the window
  file: internal/feature/compaction/store/mergeable.sql
  old: "$4::float8) > now()"
  new: "$4::float8) > now() and false"
  package: internal/feature/compaction
  test: TestHashesLastForTheWindowAndThenRowsMerge

- name: the newest row is merged
  file: internal/feature/compaction/store/mergeable.sql
  old: "n.partition_id = i.partition_id) = i.base_offset"
  new: "n.partition_id = i.partition_id) < 0"
  package: internal/feature/compaction
  test: TestTheNewestRowAndLeasedRowsAreNotMerged

- name: a leased row is merged
  file: internal/feature/compaction/store/mergeable.sql
  old: "c.lease_expires_at > now()"
  new: "false"
  package: internal/feature/compaction
  test: TestTheNewestRowAndLeasedRowsAreNotMerged

- name: segments are indexed twice
  file: internal/feature/compaction/store/advance.sql
  old: " and c.indexed = i.previous"
  new: ""
  package: internal/feature/compaction
  test: TestOutdatedStepsChangeNothing

- name: an outdated body is written
  file: internal/feature/compaction/store/rewrite.sql
  old: " and s.size = i.old_size and s.format = i.format and octet_length(s.body) = i.old_bytes"
  new: ""
  package: internal/feature/compaction
  test: TestOutdatedStepsChangeNothing

- name: a removal loses positions that were added meanwhile
  file: internal/feature/compaction/store/rewrite.sql
  old: "and r.positions = d.positions::int4multirange"
  new: ""
  package: internal/feature/compaction
  test: TestOutdatedStepsChangeNothing

- name: a step runs with outdated options
  file: internal/feature/compaction/store/check_queue.sql
  old: "= $2::bigint"
  new: ">= $2::bigint"
  package: internal/feature/compaction
  test: TestOutdatedStepsChangeNothing

- name: discovery passes the safe point
  file: internal/feature/compaction/store/discover.sql
  old: "least($3::timestamptz,"
  new: "least(greatest($3::timestamptz, now()),"
  package: internal/feature/compaction
  test: TestALateCommitIsIndexed

- name: a rewrite stores encrypted records in clear
  file: internal/feature/compaction/remove.go
  old: "if !segment.IsSealed(body) {"
  new: "if true {"
  package: internal/feature/compaction
  test: TestEncryptedQueuesCompactThroughAKeyRotation

- name: an encrypted queue keeps an unkeyed index
  file: internal/feature/compaction/queue.go
  old: "return isEncrypted(q.options)"
  new: "return false"
  package: internal/feature/compaction
  test: TestEncryptedQueuesCompactThroughAKeyRotation

- name: a step has no limit
  file: internal/feature/compaction/queue.go
  old: "if b.used && ("
  new: "if false && ("
  package: internal/feature/compaction
  test: TestOneStepIsBounded

- name: a read scans any number of segments
  file: internal/feature/compaction/store/candidates.sql
  old: "select count(*) > $7 or"
  new: "select"
  package: internal/feature/compaction
  test: TestLatestRefusesALongTail

- name: a read scans any number of bytes
  file: internal/feature/compaction/store/candidates.sql
  old: "> $8::int"
  new: "> $8::int + 9999"
  package: internal/feature/compaction
  test: TestLatestRefusesALongTail

- name: a read trusts an index that has not listed its partitions
  file: internal/feature/compaction/store/candidates.sql
  old: "and not (select discovering from state)"
  new: "and false"
  package: internal/feature/compaction
  test: TestLatestRefusesALongTail

- name: a read ignores recent segments beyond its limit
  file: internal/feature/compaction/store/candidates.sql
  old: "or (select count(*) from recent) > $6"
  new: ""
  package: internal/feature/compaction
  test: TestLatestFindsTheTailAmongManyPartitions

- name: the sweep uncovers an older value
  file: internal/feature/compaction/store/sweep.sql
  old: "and not v.tombstone"
  new: "and false"
  package: internal/feature/compaction
  test: TestARemovedTombstoneStillHidesOtherPartitions

- name: a lost commit is taken for failed after a rewrite
  file: pg/sql/flush/flush_written.sql
  old: "(n.emptied or ("
  new: "(n.emptied or false and ("
  package: pg
  test: TestALostCommitMayHaveWrittenAnySegmentOfACompactedQueue

- name: quick steps restore the limits of one that times out
  file: internal/feature/compaction/job.go
  old: "j.shrink = j.shrunk[t]"
  new: "j.shrink = 0"
  package: internal/feature/compaction
  test: TestAStepThatTimesOutShrinksWhileOthersSucceed

- name: a failed step stops the others of its queue
  file: internal/feature/compaction/job.go
  old: "t := task{index: work.ID, step: due.name}"
  new: "t := task{index: work.ID}"
  package: internal/feature/compaction
  test: TestAFailedRemovalDoesNotStopIndexing
