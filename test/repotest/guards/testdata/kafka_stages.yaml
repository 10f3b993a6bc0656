- name: a stage in segment counts as a partition ID
  file: pg/internal/sequences/catalog.go
  old: 'staging("segment", '
  new: 'indexed("segment", '
  package: pg/internal/sequences
  test: TestStagedKafkaRecordsHoldNoPartitionID

- name: a stage in purge counts as a partition ID
  file: pg/internal/sequences/catalog.go
  old: 'staging("purge", '
  new: 'indexed("purge", '
  package: pg/internal/sequences
  test: TestStagedKafkaRecordsHoldNoPartitionID
