# The reader by offset, and the limits of HTTP fetches.

- name: a read skips what retention took meanwhile
  file: broker/internal/logread/read.go
  old: " || page.Start > log.Next"
  new: ""
  package: broker/internal/logread
  test: TestALaterStatementLeavesNoGap

- name: a read continues in another partition
  file: broker/internal/logread/read.go
  old: " || page.Partition != log.Partition"
  new: ""
  package: broker/internal/logread
  test: TestALaterStatementLeavesNoGap

- name: an entry gets any number of segments
  file: broker/internal/logread/read.go
  old: " || log.segments == maxSegments"
  new: ""
  package: broker/internal/logread
  test: TestAnEntryIsBoundedInSegmentsAndRecords

- name: an entry gets any number of records
  file: broker/fetch.go
  old: " || n == fetchRecords"
  new: ""
  package: broker/internal/logread
  test: TestAnEntryIsBoundedInSegmentsAndRecords

- name: an answer has any size
  file: broker/fetch.go
  old: "r.bytes >= fetchBytes"
  new: "false"
  package: broker/internal/logread
  test: TestAnAnswerIsBoundedInBytes

- name: a statement has any size
  file: broker/internal/logread/read.go
  old: "min(f.request.Memory, StatementBytes)"
  new: "1<<30"
  package: broker/internal/logread
  test: TestEveryEntryGetsARecordHoweverLargeTheSegmentsAre

- name: a push wakes every fetch of its queue
  file: broker/watch.go
  old: "Hint(&q.tenant, q.name, p.name)"
  new: "Hint(&q.tenant, q.name, \"\")"
  package: broker/internal/logread
  test: TestAPushMakesOnlyTheFetchesOfItsPartitionRead

- name: a fetch reads a recreated topic
  file: broker/internal/logread/fetch.go
  old: "e.QueueID == queue"
  new: "true"
  package: internal/frontend/kafka
  test: TestFetch

- name: a small answer holds all that was asked for
  file: broker/fetch.go
  old: "min(2*r.read, r.memory)"
  new: "r.memory"
  package: broker
  test: TestASmallAnswerHoldsLittleMemoryAndAsksForNoWakes
