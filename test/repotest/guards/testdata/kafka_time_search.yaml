# Searches by timestamp, and the rollback of migration 24.

- name: a search ignores the tenant
  file: internal/frontend/kafka/timesearch/find.go
  old: "Tenant: tenant,"
  new: "Tenant: broker.DefaultTenant,"
  package: internal/frontend/kafka/timesearch
  test: TestSearchesAgreeWithAScan

- name: a mixed segment hides its append time
  file: broker/segment/timestamp.go
  old: "return ^highest"
  new: "return highest"
  package: internal/frontend/kafka/timesearch
  test: TestASegmentCanMixBothKindsOfTime

- name: older segments count by append time
  file: internal/frontend/kafka/timesearch/store/segments.sql
  old: "s.format >= 3"
  new: "false"
  package: internal/frontend/kafka/timesearch
  test: TestBlocksAreStoredUsedAndCleaned

- name: stored blocks are not used
  file: internal/frontend/kafka/timesearch/log.go
  old: "len(stored) > 0"
  new: "false"
  package: internal/frontend/kafka/timesearch
  test: TestBlocksAreStoredUsedAndCleaned

- name: blocks are stored after a hole
  file: internal/frontend/kafka/timesearch/log.go
  old: "l.readOnly = true"
  new: "l.readOnly = false"
  package: internal/frontend/kafka/timesearch
  test: TestABlockThatCannotBeStoredLeavesNoHole

- name: a block decodes any number of bytes
  file: internal/frontend/kafka/timesearch/log.go
  old: "unknownBytes >= maxUnknownBytes"
  new: "unknownBytes < 0"
  package: internal/frontend/kafka/timesearch
  test: TestBlocksOfOlderSegmentsAreBoundedInBytes

- name: a block with retained records is deleted
  file: pg/sql/kafka/clean_timestamp_blocks.sql
  old: "b.next_offset <="
  new: "b.first_offset <="
  package: internal/frontend/kafka/timesearch
  test: TestBlocksAreStoredUsedAndCleaned

- name: down does not look for open transactions
  file: pg/schema/sql/open_kafka_transaction.sql
  old: "state = 'Ongoing'"
  new: "false"
  package: pg/schema
  test: TestDownRefusesAnOpenKafkaTransaction

- name: a queue leaves the format of its staged records
  file: pg/schema/sql/records_staged.sql
  old: "p.stage <> 0"
  new: "false"
  package: pg/schema
  test: TestRecordsDownRefusesAQueueWithStagedRecords

- name: staged records hold the queue of another tenant
  file: pg/schema/sql/records_staged.sql
  old: "q.tenant = p.tenant and "
  new: ""
  package: pg/schema
  test: TestRecordsDownRefusesAQueueWithStagedRecords
