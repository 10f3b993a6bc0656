- name: a NATS delivery expires while Store blocks
  file: internal/feature/connector/nats/source.go
  old: _ = delivery.InProgress()
  new: _ = delivery.Nak()
  package: internal/feature/connector/nats
  test: TestADeliveryIsHeldWhileStoreBlocks

- name: restarts exhaust a durable's MaxDeliver
  file: internal/feature/connector/nats/source.go
  old: c.keepRedeliverable(ctx, metadata.NumDelivered)
  new: ""
  package: internal/feature/connector/nats
  test: TestRestartsDuringAnOutageDoNotExhaustMaxDeliver

- name: a changed filterSubject is ignored
  file: internal/feature/connector/nats/durable.go
  old: "case changed || removed:"
  new: "case changed && removed:"
  package: internal/feature/connector/nats
  test: TestAChangedFilterIsRefusedUntilTheDurableMatches

- name: a Kafka source reads aborted transactions
  file: internal/feature/connector/kafka/source.go
  old: kgo.ReadCommitted()
  new: kgo.ReadUncommitted()
  package: internal/feature/connector/kafka
  test: TestAbortedTransactionsAreNotRead

- name: resent Kafka records share a batch
  file: internal/feature/connector/kafka/sender.go
  old: make(chan struct{}, 1)
  new: make(chan struct{}, 1000)
  package: internal/feature/connector/kafka
  test: TestARefusedBatchRejectsOnlyOversizedMessages

- name: keyless messages ignore their partition
  file: internal/feature/connector/kafka/sender.go
  old: cmp.Or(string(record.Key), m.Partition)
  new: cmp.Or(string(record.Key), string(m.Body))
  package: internal/feature/connector/kafka
  test: TestKeylessMessagesOfAPartitionStayTogetherAndInOrder
