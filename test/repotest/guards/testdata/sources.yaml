- name: a source gives up after a failed store
  file: internal/feature/connector/host/source.go
  old: if err := delays.Wait(ctx); err != nil {
  new: if delays.Next(); err != nil {
  package: internal/feature/connector/host
  test: TestAStoreRetriesUntilItSucceedsOrItsContextEnds

- name: a RabbitMQ batch is acknowledged although its store failed
  file: internal/feature/connector/amqp/source.go
  old: if err := store(messages); err != nil {
  new: if err := errors.Join(store(messages), last.Ack(true)); err != nil {
  package: internal/feature/connector/amqp
  test: TestABatchIsAcknowledgedOnlyAfterItIsStored

- name: a routing key of any length is retried
  file: internal/feature/connector/amqp/sender.go
  old: len(key) > maxNameBytes
  new: "false"
  package: internal/feature/connector/amqp
  test: TestNamesHaveAtMost255Bytes

- name: a dead HTTP2 connection is kept
  file: internal/feature/connector/webhook/send.go
  old: "SendPingTimeout:  pingInterval"
  new: "SendPingTimeout: 0"
  package: internal/feature/connector/webhook
  test: TestADeadHTTP2ConnectionIsReplaced

- name: a reconnect clears a source's error
  file: internal/feature/connector/host/failure.go
  old: recovery += lasted
  new: recovery = 0
  package: internal/feature/connector/host
  test: TestASourceThatFailsAfterEveryStartNeverLooksHealthy

- name: a source's dead letter loses its key
  file: broker/connectors.go
  old: "&letter, item.Metadata, false"
  new: "&letter, nil, false"
  package: internal/feature/connector/host
  test: TestADeadLetterKeepsItsKeyAndValidHeaders
