- name: a retry chooses another range
  file: internal/feature/connector/archive/object.go
  old: "if p.Plan.Name != \"\" {"
  new: "if false {"
  package: internal/feature/connector/archive
  test: TestARetryRewritesTheSameObjectWhateverItsSettings

- name: a retry chooses another name
  file: internal/feature/connector/archive/upload.go
  old: "if plan.Name == \"\" {"
  new: "if true {"
  package: internal/feature/connector/archive
  test: TestARetryRewritesTheSameObjectWhateverItsSettings

- name: a retry uses another format
  file: internal/feature/connector/archive/object.go
  old: "format: formatOf(p.Plan.Name)"
  new: "format: a.format"
  package: internal/feature/connector/archive
  test: TestARetryRewritesTheSameObjectWhateverItsSettings

- name: a stale holder plans
  file: internal/feature/connector/archive/store/plan.sql
  old: "and holder = $3"
  new: "and $3::uuid is not null"
  package: internal/feature/connector/archive
  test: TestAStaleHolderUploadsNothing

- name: a stale holder extends
  file: internal/feature/connector/archive/store/extend.sql
  old: "and holder = $3"
  new: "and $3::uuid is not null"
  package: internal/feature/connector/archive
  test: TestAStaleHolderUploadsNothing

- name: a stale holder completes
  file: internal/feature/connector/archive/store/complete.sql
  old: "and holder = $3"
  new: "and $3::uuid is not null"
  package: internal/feature/connector/archive
  test: TestALateUploadChangesNothing

- name: a live lease is taken
  file: internal/feature/connector/archive/store/claim.sql
  old: "a.held_until <= clock_timestamp()"
  new: "true"
  package: internal/feature/connector/archive
  test: TestAStaleHolderUploadsNothing

- name: a claim ignores a newer offset
  file: internal/feature/connector/archive/store/claim.sql
  old: "a.next_offset = $5"
  new: "a.next_offset >= $5"
  package: internal/feature/connector/archive
  test: TestAnOutdatedScanClaimsNothing

- name: a claim ignores a newer plan
  file: internal/feature/connector/archive/store/claim.sql
  old: "coalesce(a.object_name, '') = $6"
  new: "$6::text is not null"
  package: internal/feature/connector/archive
  test: TestAnOutdatedScanClaimsNothing

- name: a paused group is claimed
  file: internal/feature/connector/archive/store/claim.sql
  old: "and not g.paused"
  new: ""
  package: internal/feature/connector/archive
  test: TestAPauseStopsTheArchive

- name: a recreated partition fills an old range
  file: internal/feature/connector/archive/store/plan.sql
  old: "where p.id = $1"
  new: ""
  package: internal/feature/connector/archive
  test: TestARangeIsNotFilledFromARecreatedPartition

- name: a retry drops expired messages
  file: internal/feature/connector/archive/upload.go
  old: "KeepExisting = o.sum() != plan.Sum"
  new: "KeepExisting = false"
  package: internal/feature/connector/archive
  test: TestARetryKeepsMessagesThatRetentionHasRemoved

- name: a seek back repeats messages
  file: internal/feature/connector/archive/store/scan.sql
  old: "greatest(a.next_offset, c.committed + 1"
  new: "greatest(c.committed + 1"
  package: internal/feature/connector/archive
  test: TestMovingTheCursorRepeatsNothing

- name: a restored database replaces objects
  file: internal/feature/connector/archive/name.go
  old: "random := uuid.New()"
  new: "random := uuid.Nil"
  package: internal/feature/connector/archive
  test: TestARestoredDatabaseReplacesNoObject

- name: the group of another tenant is found
  file: internal/feature/connector/archive/store/find_group.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/connector/archive
  test: TestTenantsAreArchivedSeparately

- name: an object outgrows its memory
  file: internal/feature/connector/archive/object.go
  old: "|| int64(o.body.Len()) >= o.maxBody"
  new: ""
  package: internal/feature/connector/archive
  test: TestObjectsStayWithinTheMemoryLimit

- name: the rows of live partitions are removed
  file: internal/feature/connector/archive/store/clean.sql
  old: "where p.id = a.partition_id"
  new: "where false"
  package: internal/feature/connector/archive
  test: TestTheLeaderRemovesOnlyTheRowsOfDeletedPartitions

- name: messages wait until the queue removes them
  file: internal/feature/connector/archive/archiver.go
  old: "a.flushBefore(g.RemovalSeconds)"
  new: "a.flushBefore(0)"
  package: internal/feature/connector/archive
  test: TestMessagesDoNotWaitUntilTheQueueRemovesThem

- name: removed messages wait for a later one to be reported
  file: internal/feature/connector/archive/store/scan.sql
  old: "or r.removed > 0"
  new: ""
  package: internal/feature/connector/archive
  test: TestRemovedMessagesAreReportedOnce

- name: the group is missing until the schema is finalized
  file: internal/feature/connector/archive/archiver.go
  old: "if !errors.Is(err, broker.ErrNotFound) {"
  new: "if err = nil; !errors.Is(err, broker.ErrNotFound) {"
  package: internal/feature/connector/archive
  test: TestAnArchiveThatWaitsForFinalizeSkipsNothing
