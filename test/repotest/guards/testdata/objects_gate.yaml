- name: a broker without the store does not stop tiering
  file: pg/storage.go
  old: "broker.ObjectStore == \"\" || "
  new: ""
  package: test/storagetest
  test: TestTieringNeedsTheMigrationAndEveryBroker
- name: tiering leaves the record floor
  file: pg/storage.go
  old: "migration.Objects, objectref.Format)"
  new: "migration.Objects, 1)"
  package: test/storagetest
  test: TestTieringNeedsTheMigrationAndEveryBroker
- name: replace brings history back
  file: broker/internal/options/merge.go
  old: "DefaultPartitionOption, \"storage\", "
  new: "DefaultPartitionOption, "
  package: test/storagetest
  test: TestReplaceKeepsTheStorage
- name: a compacted queue becomes tiered
  file: broker/storage.go
  old: "case becomesTiered && changed.Compaction:"
  new: "case false:"
  package: test/storagetest
  test: TestCompactionExcludesTiering
- name: a tiered queue is compacted
  file: broker/storage.go
  old: "case isTiered && changed.Compaction:"
  new: "case false:"
  package: test/storagetest
  test: TestCompactionExcludesTiering
- name: references are compacted
  file: broker/storage.go
  old: "if holds {"
  new: "if holds && false {"
  package: test/storagetest
  test: TestCompactionExcludesTiering
- name: a tiered queue leaves format 5
  file: pg/schema/objects.go
  old: "format >= int(objectref.Format)"
  new: "format <= int(objectref.Format)"
  package: test/storagetest
  test: TestTheFloorDropsAfterTheLastBodyIsBack
- name: the floor drops while a reference exists
  file: pg/records.go
  old: "if holds {"
  new: "if holds && false {"
  package: test/storagetest
  test: TestTheFloorDropsAfterTheLastBodyIsBack
- name: a removed body keeps its object
  file: pg/retention_remove.go
  old: "len(offsets) == 0"
  new: "len(offsets) >= 0"
  package: test/storagetest
  test: TestSizesDoNotDependOnWhereBodiesAre
- name: retention subtracts the size of a reference
  file: pg/sql/retention/retention_empty.sql
  old: "coalesce(stored_bytes, "
  new: "coalesce("
  package: test/storagetest
  test: TestSizesDoNotDependOnWhereBodiesAre
- name: statistics count the size of a reference
  file: pg/sql/stats/statistics_count.sql
  old: "coalesce(stored_bytes, "
  new: "coalesce("
  package: test/storagetest
  test: TestSizesDoNotDependOnWhereBodiesAre
- name: a lost commit is repeated after its segment has moved
  file: pg/sql/flush/flush_written.sql
  old: "everTiered"
  new: "never"
  package: pg
  test: TestALostCommitMayHaveWrittenAnySegmentOfACompactedQueue
- name: doctor changes the database
  file: doctor/objects.go
  old: "Passive: true"
  new: "Passive: false"
  package: doctor
  test: TestObjectStorageIsExamined
- name: verify succeeds with a missing object
  file: cli/objects_verify.go
  old: "return Fail(ExitFailed, nil)"
  new: "return nil"
  package: cli
  test: TestObjectsCommands
- name: brokers with different stores start tiering
  file: pg/storage.go
  old: "b.ObjectStore != live[0].ObjectStore"
  new: "false"
  package: test/storagetest
  test: TestTieringNeedsTheMigrationAndEveryBroker
