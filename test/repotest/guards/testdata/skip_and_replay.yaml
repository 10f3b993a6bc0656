- name: a bulk replay takes the letters of every queue
  file: pg/sql/replay/replay_count.sql
  old: "d.queue_id = $1"
  new: "$1::bigint is not null"
  package: broker
  test: TestBulkReplaySelectsAndCounts

- name: a replay ignores a live lease on its partition
  file: pg/sql/replay/replay_first.sql
  old: "(c.lease is null or c.lease = $4 or c.lease_expires_at <= clock_timestamp())"
  new: "(true or c.lease = $4)"
  package: broker
  test: TestALeaseThatBeginsAfterTheSearchKeepsAReplayWaiting

- name: a busy partition never delivers its replay
  file: broker/replay_pop.go
  old: "if !j.queue.groupLimits[j.set.key.group].Replays {"
  new: "if j != nil {"
  package: broker
  test: TestAReplayWaitsForALiveLease

- name: replays are made in the wrong order
  file: pg/sql/replay/replay_pick.sql
  old: "order by d.failed_at, d.id"
  new: "order by d.failed_at desc, d.id desc"
  package: broker
  test: TestReplaysKeepTheirOrder

- name: a failing replay starves other partitions
  file: broker/claims.go
  old: "attempt > 1"
  new: "attempt < 0"
  package: broker
  test: TestAReplayThatIsRetriedForEverStarvesNoPartition

- name: a group has any number of replays
  file: pg/replay_group.go
  old: "targets.pending[l.Group] >= maxPending"
  new: "maxPending < 0"
  package: broker
  test: TestAGroupHasALimitedNumberOfReplays

- name: a partition is cleaned away under its replay
  file: pg/sql/replay/replay_free_partitions.sql
  old: "r.partition_id = i.id"
  new: "r.partition_id = -i.id"
  package: broker
  test: TestAPartitionWithAReplayIsNotCleanedAway

- name: a replay holds back the cursor
  file: broker/internal/delivery/replay.go
  old: "r.admit(record, status{replayed: true})"
  new: "r.admit(record, status{})"
  package: broker
  test: TestAReplayReachesOnlyItsGroup

- name: a mode change drops replays
  file: pg/group_settings.go
  old: "if replays > 0 {"
  new: "if replays < 0 {"
  package: broker
  test: TestPendingReplaysKeepTheModeAndGoWithTheQueue

- name: a replay ignores the rate limit
  file: broker/replay_pop.go
  old: "attempt.queue.groupLimits[group].RatePerSecond == 0"
  new: "group != 0"
  package: broker
  test: TestAReplayRespectsPauseRateAndAutoAck

- name: an outdated filter is used
  file: broker/skip.go
  old: "cached != nil && cached.queueVersion >= j.queue.version"
  new: "cached != nil"
  package: broker
  test: TestAFilterChangeAppliesToTheNextPopOnEveryBroker

- name: a widened claim exceeds the batch
  file: broker/skip.go
  old: "s.room--; s.room == 0"
  new: "s.room--; s.room == math.MinInt32"
  package: broker
  test: TestFilteredPopsDeliverExactlyTheMatches

- name: skipping resets the failures of a later message
  file: broker/skip.go
  old: "ahead := through < c.Repeated"
  new: "ahead := false"
  package: broker
  test: TestFailuresAfterSkippedRecordsAreCountedExactly

- name: a widened claim has no size limit
  file: broker/skip.go
  old: "claim.MaxBytes = maxScanBytes"
  new: "claim.MaxBytes = 0"
  package: broker
  test: TestClaimsGrowWithTheShareOfSkippedRecordsUpToALimit
