- name: a progress ack completes the whole batch
  file: client/worker/partition.go
  old: 'if !p.acknowledge(ctx, p.done-1,'
  new: 'if p.acknowledge(ctx, len(p.messages),'
  package: client/worker
  test: TestProgressAcksCoverOnlyFinishedMessages

- name: a partition continues after a refused ack
  file: client/worker/partition.go
  old: return err == nil
  new: return true
  package: client/worker
  test: TestARefusedAckEndsThePartition

- name: an unconfirmed lease never expires
  file: client/worker/lease.go
  old: func() { end(client.ErrLeaseLost) }
  new: func() {}
  package: client/worker
  test: TestAHandlerDoesNotOutliveItsLease

- name: a handler continues after a refused extension
  file: client/worker/lease.go
  old: else if err == nil {
  new: else if err == nil && false {
  package: client/worker
  test: TestAHandlerDoesNotOutliveItsLease

- name: a stream has several requests in flight
  file: client/producer.go
  old: '!p.flushing {'
  new: true {
  package: client
  test: TestAStreamRetriesAFailedSendBeforeLaterOnes

- name: a stream overtakes its spooled messages
  file: client/producer_order.go
  old: 'ifBroker: to.instance, '
  new: ''
  package: client
  test: TestAStreamThatChangesBrokerResendsSpooledMessagesFirst

- name: a stream loses its order silently
  file: client/producer_order.go
  old: return ErrOrderLost
  new: return nil
  package: client
  test: TestAStreamWithoutCopiesReportsThatItsOrderIsLost
