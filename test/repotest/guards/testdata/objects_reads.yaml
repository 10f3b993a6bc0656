# Tiered bodies in fetches, the archive and `waggle why`.

- name: a fetch passes an unreadable body
  file: broker/internal/logread/read.go
  old: "log.Unreadable = failed[stored]"
  new: "if failed[stored] != nil { continue }"
  package: broker/internal/logread
  test: TestAnUnreadableBodyStopsOnlyItsPartition

- name: a fetch of one unreadable partition succeeds
  file: broker/fetch.go
  old: "n > 0 && stopped == n"
  new: "n < 0 && stopped == n"
  package: broker/internal/logread
  test: TestAnUnreadableBodyStopsOnlyItsPartition

- name: waits for the store take all fetch memory
  file: broker/internal/logread/reader.go
  old: "config.Memory.Size() / 2"
  new: "config.Memory.Size()"
  package: broker/internal/logread
  test: TestAHangingStoreDelaysNoOtherPartition

- name: a hanging body delays the other partitions
  file: broker/internal/logread/tiered.go
  old: "len(f.logs) == 1"
  new: "len(f.logs) > 0"
  package: broker/internal/logread
  test: TestAHangingStoreDelaysNoOtherPartition

- name: a failed fetch returns at once
  file: broker/internal/logread/tiered.go
  old: "!slices.ContainsFunc(f.logs, hasStoreFailure)"
  new: "true"
  package: broker/internal/logread
  test: TestAFailureWithoutRecordsIsDelayed

- name: the archive skips a damaged body
  file: internal/feature/connector/archive/object.go
  old: "o.end = o.next //"
  new: "o.next++ //"
  package: internal/feature/connector/archive
  test: TestOnlyASeekMovesTheArchivePastAMissingObject

- name: a planned object ignores a seek past damage
  file: internal/feature/connector/archive/object.go
  old: "case p.Cursor > o.next:"
  new: "case false:"
  package: internal/feature/connector/archive
  test: TestOnlyASeekMovesTheArchivePastAMissingObject

- name: why skips the messages of another object
  file: admin/delivery_objects.go
  old: "reference.Object != failure.Object"
  new: "reference.Object == \"\""
  package: cli
  test: TestWhyPrintsASeekThatSkipsOnlyUnreadableMessages

- name: why skips the intact rest of an object
  file: admin/delivery_objects.go
  old: "other == nil || !other.Damaged"
  new: "false"
  package: cli
  test: TestWhyPrintsASeekThatSkipsOnlyUnreadableMessages

- name: why skips earlier open messages
  file: cli/internal/why/objects.go
  old: "d.Open != nil && p.Next < lost.First"
  new: "false"
  package: cli
  test: TestWhyPrintsASeekThatSkipsOnlyUnreadableMessages
