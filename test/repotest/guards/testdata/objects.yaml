- name: the floor drops while a reference exists
  file: pg/records.go
  old: "if holds {"
  new: "if holds && false {"
  package: test/storagetest
  test: TestTheFloorDropsAfterTheLastBodyIsBack

- name: a reference commits after a failed upload
  file: feature/tiering/upload.go
  old: "return fmt.Errorf(\"upload: %w\", err)"
  new: "return nil"
  package: feature/tiering
  test: TestAFailedUploadIsReportedAndRepeated

- name: a replaced leader writes references
  file: pg/fenced_write.go
  old: "return f.sendFence(ctx, tx, batch)"
  new: "return nil"
  package: feature/tiering
  test: TestALateCommitIsRefused

- name: a marked object gains a reference
  file: feature/tiering/store/claim_object.sql
  old: " and delete_after is null"
  new: " and true"
  package: feature/tiering
  test: TestALateCommitIsRefused

- name: a used object is marked
  file: feature/tiering/store/mark.sql
  old: "s.object_id = o.id"
  new: "false"
  package: feature/tiering
  test: TestAnObjectIsDeletedOnlyAfterItsWholeDelay

- name: an object is deleted without its delay
  file: feature/tiering/store/mark.sql
  old: "(select delete_delay from waggle.object_state)"
  new: "interval '0'"
  package: feature/tiering
  test: TestAnObjectIsDeletedOnlyAfterItsWholeDelay

- name: inherited objects are deleted
  file: feature/tiering/store/due_objects.sql
  old: "o.name ~ $1::text"
  new: "$1::text is not null"
  package: feature/tiering
  test: TestInheritedObjectsAreDeletedOnlyAfterAnAdoption

- name: a reference names an object that cannot be read
  file: feature/tiering/upload.go
  old: "return errNotStored"
  new: "return nil"
  package: feature/tiering
  test: TestBodiesStayUnlessTheirObjectCanBeRead

- name: a cold body counts as removed
  file: broker/internal/delivery/reader.go
  old: "if s.reference != nil {"
  new: "if false {"
  package: broker
  test: TestColdJobsStayUntouchedDuringAnOutage

- name: autoAck commits before the read
  file: broker/internal/dispatch/partition_claim.go
  old: "|| o.EverTiered()"
  new: ""
  package: broker
  test: TestAutoAckSurvivesStaleOptionsAndALeaseThatExpiresDuringTheRead

- name: an unreadable dead letter is dropped
  file: broker/internal/ack/tiered.go
  old: "0, errBodyAbsent"
  new: "0, errRecordRemoved"
  package: broker
  test: TestOnlyTheDeadLetterOfAnAckNeedsTheStore

- name: a body is not checked
  file: internal/storage/objectread/reader.go
  old: "if one.Matches(one.body[:one.copied]) {"
  new: "if true {"
  package: internal/storage/objectread
  test: TestDamageFailsOnlyItsBodyUntilItIsRepaired

- name: a fetch passes an unreadable body
  file: broker/internal/logread/read.go
  old: "log.Unreadable = failed[stored]"
  new: "if failed[stored] != nil { continue }"
  package: broker/internal/logread
  test: TestAnUnreadableBodyStopsOnlyItsPartition

- name: why checks the objects of another tenant
  file: feature/admin/store/delivery_queue.sql
  old: "where q.tenant = any (array[$1::uuid]) and"
  new: "where (q.tenant = $1 or true) and"
  package: broker
  test: TestAnotherTenantNeitherSeesNorSkipsADamagedObject

- name: a seek skips the offsets of another tenant
  file: broker/internal/manage/groupadmin.go
  old: "Queue: pg.QueueName{Tenant: req.Tenant, Name: req.Queue}, Group: req.Group, Partition"
  new: "Queue: pg.QueueName{Tenant: contract.DefaultTenant, Name: req.Queue}, Group: req.Group, Partition"
  package: broker
  test: TestAnotherTenantNeitherSeesNorSkipsADamagedObject
