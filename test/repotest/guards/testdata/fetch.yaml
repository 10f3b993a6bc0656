- name: a fetch reads another tenant's queue
  file: broker/internal/logread/store/read_logs.sql
  old: q.tenant = any (array[$1::uuid]) and q.name = i.queue order by q.tenant
  new: $1::uuid is not null and q.name = i.queue
  package: api/kafka
  test: TestFetch

- name: offsets are those of another tenant's queue
  file: pg/sql/log/log_ends.sql
  old: q.tenant = any (array[i.tenant]) and q.name = i.queue order by q.tenant
  new: q.name = i.queue
  package: api/kafka
  test: TestFetch

- name: a fetch needs no role
  file: api/kafka/fetch.go
  old: "c.allows(auth.ReadOnly"
  new: "c.allows(auth.Public"
  package: api/kafka
  test: TestReadsAndDeletionsAreRefusedWithoutTheirRoleOrWhenTooLarge

- name: listing offsets needs no role
  file: api/kafka/list_offsets.go
  old: "c.allows(auth.ReadOnly"
  new: "c.allows(auth.Public"
  package: api/kafka
  test: TestReadsAndDeletionsAreRefusedWithoutTheirRoleOrWhenTooLarge

- name: deleting records needs no admin role
  file: api/kafka/delete_records.go
  old: "c.allows(auth.Admin"
  new: "c.allows(auth.ReadWrite"
  package: api/kafka
  test: TestReadsAndDeletionsAreRefusedWithoutTheirRoleOrWhenTooLarge

- name: records are deleted in another history of the database
  file: pg/delete_records.go
  old: serverOf(tx.Conn()).history != history
  new: history < 0
  package: pg
  test: TestDeleteRecordsTakesManySegmentsAndOnlyItsOwnPartition

- name: retention deletes the row that holds the log start
  file: pg/sql/retention/retention_forget.sql
  old: n.base_offset + n.count <= (select
  new: n.base_offset < (select
  package: pg
  test: TestRetentionKeepsTheRowThatHoldsTheLogStart

- name: a hold is granted to a stale holder
  file: feature/connector/archive/store/hold.sql
  old: "and holder = $3"
  new: "and $3::uuid is not null"
  package: feature/connector/archive
  test: TestAStaleHolderDoesNotReplaceACutObject
