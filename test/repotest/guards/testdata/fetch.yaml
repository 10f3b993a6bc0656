- name: a fetch reads another tenant's queue
  file: pg/sql/log/read_logs.sql
  old: q.tenant = $1::uuid
  new: $1::uuid is not null
  package: internal/frontend/kafka
  test: TestFetch

- name: offsets are those of another tenant's queue
  file: pg/sql/log/log_ends.sql
  old: q.tenant = i.tenant and
  new: ""
  package: internal/frontend/kafka
  test: TestFetch

- name: a recreated queue is taken for the old one
  file: broker/topic_offsets.go
  old: if state.Queue == known.queues[k] {
  new: if state.Queue != 0 {
  package: internal/frontend/kafka
  test: TestFetch

- name: an offset below the log start is in range
  file: broker/internal/logread/position.go
  old: log.Next < log.Start || log.Next > log.High
  new: log.Next > log.High
  package: internal/frontend/kafka
  test: TestDeleteRecords

- name: a fetch answers from an observation before its arrival
  file: broker/internal/logread/fetch.go
  old: if final && o.ReadAt.Before(f.arrived) {
  new: if final && o.ReadAt.IsZero() {
  package: broker/internal/logread
  test: TestAnIdleFetchAnswersOnlyFromAnObservationAfterItsArrival

- name: a fetch gives back its memory before the response is written
  file: broker/internal/logread/fetch.go
  old: return f.logs, f.memory.Release, nil
  new: f.memory.Release(); return f.logs, f.memory.Release, nil
  package: broker
  test: TestATopicFetchHoldsItsMemoryUntilItIsReleased

- name: a fetch reads segments beyond its total size
  file: pg/sql/log/read_logs.sql
  old: s.size < $9::bigint
  new: s.size < 1000 * $9::bigint
  package: internal/frontend/kafka
  test: TestFetchReadsNoMoreSegmentsThanItsLimitsNeed

- name: a fetch reads segments beyond a partition's size
  file: pg/sql/log/read_logs.sql
  old: s.before < i.bytes
  new: "true"
  package: internal/frontend/kafka
  test: TestFetchReadsNoMoreSegmentsThanItsLimitsNeed

- name: early partitions starve later ones
  file: internal/frontend/kafka/fetch.go
  old: rand.Shuffle(len(slots),
  new: rand.Shuffle(0,
  package: internal/frontend/kafka
  test: TestFetch

- name: a fetch needs no role
  file: internal/frontend/kafka/fetch.go
  old: "c.allows(auth.ReadOnly"
  new: "c.allows(auth.Public"
  package: internal/frontend/kafka
  test: TestReadsAndDeletionsAreRefusedWithoutTheirRoleOrWhenTooLarge

- name: listing offsets needs no role
  file: internal/frontend/kafka/list_offsets.go
  old: "c.allows(auth.ReadOnly"
  new: "c.allows(auth.Public"
  package: internal/frontend/kafka
  test: TestReadsAndDeletionsAreRefusedWithoutTheirRoleOrWhenTooLarge

- name: deleting records needs no admin role
  file: internal/frontend/kafka/delete_records.go
  old: "c.allows(auth.Admin"
  new: "c.allows(auth.ReadWrite"
  package: internal/frontend/kafka
  test: TestReadsAndDeletionsAreRefusedWithoutTheirRoleOrWhenTooLarge

- name: a fetch may name any number of partitions
  file: internal/frontend/kafka/fetch.go
  old: len(slots) > maxReadPartitions
  new: len(slots) < 0
  package: internal/frontend/kafka
  test: TestReadsAndDeletionsAreRefusedWithoutTheirRoleOrWhenTooLarge

- name: a late result replaces a newer one
  file: broker/internal/logwatch/watcher.go
  old: if began.Before(l.readAt) {
  new: if began.IsZero() {
  package: broker/internal/logwatch
  test: TestALateResultDoesNotReplaceANewerOne

- name: records are deleted in another history of the database
  file: pg/delete_records.go
  old: serverOf(tx.Conn()).history != history
  new: history < 0
  package: pg
  test: TestDeleteRecordsTakesManySegmentsAndOnlyItsOwnPartition

- name: deleting records empties the segment that holds the new start
  file: pg/sql/retention/delete_records.sql
  old: where t.next <= g.start
  new: where t.base_offset < g.start
  package: internal/frontend/kafka
  test: TestDeleteRecords

- name: retention deletes the row that holds the log start
  file: pg/sql/retention/retention_forget.sql
  old: n.base_offset + n.count <= (select
  new: n.base_offset < (select
  package: pg
  test: TestRetentionKeepsTheRowThatHoldsTheLogStart

- name: a read by key returns a record below the log start
  file: internal/feature/compaction/latest.go
  old: " || first+int64(i) < c.Start"
  new: ""
  package: internal/feature/compaction
  test: TestCompactionFollowsALogStartInsideASegment
