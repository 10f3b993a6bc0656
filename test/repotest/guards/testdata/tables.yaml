- name: a poll measures the payloads of rows that it does not return
  file: internal/feature/outbox/store/pending.sql
  old: select position from waggle_sized where bytes >= 8388608 limit 1
  new: select min(position) from waggle_sized where bytes >= 8388608
  package: internal/feature/outbox
  test: TestAPollReadsOnlyThePayloadsThatItReturns

- name: a row passes large rows of its own queue
  file: internal/feature/outbox/bulky.go
  old: shared >= 0
  new: shared >= len(rows)
  package: internal/feature/outbox
  test: TestOnlyRowsOfOtherQueuesPassLargeRows

- name: a writer in a partition is overlooked
  file: internal/feature/outbox/store/writers.sql
  old: inhparent = tree.relation
  new: 'false'
  package: internal/feature/outbox
  test: TestALateCommitInAPartitionIsNotPassedOver

- name: an inbox row behind a backlog overtakes a delayed one of its aggregate
  file: client/inbox/sql/claim.sql
  old: where aggregate >= a.aggregate order by
  new: where aggregate >= a.aggregate and due <= clock_timestamp() order by
  package: client/inbox
  test: TestRowsBehindABlockedBacklogRunInOrder

- name: row-level security goes unreported
  file: internal/storage/usertable/inspect/access.go
  old: '!found.RowSecurity'
  new: 'true'
  package: internal/feature/outbox
  test: TestRowLevelSecurityThatHidesRowsIsReported

- name: migrate down drops a table with grants
  file: pg/schema/revert.go
  old: len(attachments) > 0 &&
  new: false &&
  package: pg/schema
  test: TestGrantsSurviveDownAndUp
