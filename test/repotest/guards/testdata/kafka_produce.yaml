- name: a repeated batch from another broker is appended
  file: pg/sql/flush/flush_producers.sql
  old: "where l::bigint <> all (c.partitions))"
  new: "where true)"
  package: internal/frontend/kafka
  test: TestProducerSequencesAreCheckedOnEveryBroker

- name: the append forgets other producers' batches
  file: broker/produce_part.go
  old: "segments, base := a.Producers.Missed, a.Base"
  new: "segments, base := a.Producers.Missed[:0], a.Base"
  package: internal/frontend/kafka
  test: TestABrokerLearnsOfOtherProducersWhileItAppends

- name: a recovered append counts as checked
  file: broker/produce_part.go
  old: "\tif len(p.producers.batches) == 0 || a.Producers == nil {"
  new: "\tif a.Producers == nil {\n\t\ta.Producers = &pg.ProducerCheck{}\n\t}\n\tif len(p.producers.batches) == 0 {"
  package: internal/frontend/kafka
  test: TestABatchIsStoredOnceWhenItsCommitIsCut

- name: a gap is refused from an outdated cache
  file: broker/produce_state.go
  old: "\t\tif allNew(c.verdicts) {\n\t\t\treturn nil\n\t\t}\n\t}"
  new: "\t\treturn nil\n\t}"
  package: internal/frontend/kafka
  test: TestProducerSequencesAreCheckedOnEveryBroker

- name: a duplicate is confirmed in a deleted topic
  file: broker/produce_state.go
  old: "\treturn c.confirm(ctx)"
  new: "\treturn nil"
  package: internal/frontend/kafka
  test: TestProduceDoesNotRecreateADeletedTopic

- name: produce recreates a deleted topic
  file: broker/part.go
  old: "return g.produced == nil && g.requires"
  new: "return g.requires"
  package: internal/frontend/kafka
  test: TestProduceDoesNotRecreateADeletedTopic

- name: two copies of a batch share a flush
  file: broker/produce_part.go
  old: "batch.Producer >= 0 && other != nil && other != g"
  new: "false && other != nil"
  package: internal/frontend/kafka
  test: TestCopiesThatRaceAreStoredOnce

- name: the lane trusts an outdated verdict
  file: broker/produce_part.go
  old: "if !allNew(verdicts) || p.state"
  new: "if verdicts == nil || p.state"
  package: internal/frontend/kafka
  test: TestCopiesThatRaceAreStoredOnce

- name: producers are forgotten without deduplication
  file: broker/produce_state.go
  old: "return max(queue.DedupWindow(), minProducerWindow)"
  new: "return queue.DedupWindow()"
  package: internal/frontend/kafka
  test: TestProducersAreKnownForTheWindowAndAtLeastFifteenMinutes

- name: only the first page of producers is read
  file: broker/produce_state.go
  old: "if len(page) == producerPage {"
  new: "if false {"
  package: internal/frontend/kafka
  test: TestAProducerIsFoundBehindManySegments

- name: compaction drops producer batches early
  file: internal/feature/compaction/queue.go
  old: ", q.options.ProducerWindow())"
  new: ")"
  package: internal/feature/compaction
  test: TestRowsOfAKafkaTopicLastForItsProducers

- name: an old epoch is accepted
  file: internal/domain/sequence/history.go
  old: "case batch.Epoch < h.epoch:"
  new: "case false:"
  package: internal/frontend/kafka
  test: TestProducerSequencesAreCheckedOnEveryBroker

- name: a new epoch starts anywhere
  file: internal/domain/sequence/history.go
  old: "return expect(batch, 0)"
  new: "return expect(batch, batch.Sequence)"
  package: internal/frontend/kafka
  test: TestProducerSequencesAreCheckedOnEveryBroker

- name: a partition has any number of producers
  file: broker/internal/producer/state.go
  old: "if len(s.producers) >= MaxProducers {"
  new: "if len(s.producers) > MaxProducers {"
  package: broker/internal/producer
  test: TestExpiredAndSurplusProducersAreDropped

- name: the producer cache is unbounded
  file: broker/internal/producer/cache.go
  old: "for c.bytes > c.limit &&"
  new: "for false &&"
  package: broker/internal/producer
  test: TestTheCacheEvictsBySizeAndAge

- name: a later request overtakes a failed batch
  file: internal/frontend/kafka/produce/session.go
  old: "\t\tif s.last > 0 {\n"
  new: "\t\tif false {\n"
  package: internal/frontend/kafka/produce
  test: TestNothingOvertakesARetriableFailure

- name: a waiting batch overtakes a failed one
  file: internal/frontend/kafka/produce/session.go
  old: "\t\tn = len(queue.batches)\n"
  new: ""
  package: internal/frontend/kafka/produce
  test: TestNothingOvertakesARetriableFailure

- name: an append takes any number of batches
  file: internal/frontend/kafka/produce/service.go
  old: " || work.bytes >= appendBytes"
  new: ""
  package: internal/frontend/kafka/produce
  test: TestAnAppendIsBounded

- name: decoded batches take no memory
  file: internal/frontend/kafka/produce/service.go
  old: "Resize(ctx, work.bytes,"
  new: "Resize(ctx, 0,"
  package: internal/frontend/kafka/produce
  test: TestAnAppendWithoutMemoryIsRefusedInTime

- name: a batch has any size
  file: internal/frontend/kafka/produce/decode.go
  old: "case len(raw) > MaxBatchBytes:"
  new: "case false:"
  package: internal/frontend/kafka/produce
  test: TestEachLimitOfABatchHolds

- name: a batch has any stored size
  file: internal/frontend/kafka/produce/decode.go
  old: "if d.stored > MaxStoredBytes {"
  new: "if false {"
  package: internal/frontend/kafka/produce
  test: TestEachLimitOfABatchHolds

- name: a record has any number of headers
  file: internal/frontend/kafka/produce/decode.go
  old: "if count > MaxHeaders {"
  new: "if false {"
  package: internal/frontend/kafka/produce
  test: TestEachLimitOfABatchHolds

- name: checksums are ignored
  file: internal/frontend/kafka/produce/decode.go
  old: "case crc32.Checksum("
  new: "case false && crc32.Checksum("
  package: internal/frontend/kafka/produce
  test: TestMalformedBatchesAreRefused

- name: a stream decompresses to any size
  file: internal/frontend/kafka/produce/decompress.go
  old: "if n > MaxPlainBytes {"
  new: "if n < 0 {"
  package: internal/frontend/kafka/produce
  test: TestAStreamIsRefusedAndNotCutAtTheLimit
