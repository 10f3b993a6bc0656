- name: a worker pops beyond its byte limit
  file: client/worker/budget.go
  old: if held < b.limit {
  new: if held >= 0 {
  package: client/worker
  test: TestAWorkerStopsPoppingAtItsByteLimit

- name: one large message stops a worker's other partitions
  file: client/worker/budget.go
  old: min(totalSize(messages), b.limit/2)
  new: totalSize(messages)
  package: client/worker
  test: TestAWorkerStopsPoppingAtItsByteLimit

- name: a worker handles the placeholder of a dropped message
  file: client/worker/partition.go
  old: if p.trimmed {
  new: if false {
  package: client/worker
  test: TestMessagesBeyondTheAllowanceAreHandedBack

- name: a refreshed token is sent in clear
  file: client/cluster.go
  old: ' || c.config.RefreshToken != nil'
  new: ''
  package: client
  test: TestARefreshedTokenIsNotSentToAMemberInClear

- name: ephemeral leases exceed the byte limit
  file: internal/feature/ephemeral/consume.go
  old: s.bytes+entryOverhead > s.leaseLimit()
  new: 'false'
  package: internal/feature/ephemeral
  test: TestAFullBrokerLimitsLeasesAndCanBeEmptied

- name: a new installation accepts LATIN1
  file: pg/internal/pgsettings/check.go
  old: case client.storesUTF8() && server.storesUTF8()
  new: case preservesUTF8(client, server)
  package: pg/internal/pgsettings
  test: TestCheckAcceptsOnlyEncodingsThatStoreTextCorrectly

- name: a progress ack can complete a later message with the same ID
  file: client/worker/partition.go
  old: ' && p.canAckTwice(p.done-1)'
  new: ''
  package: client/worker
  test: TestAProgressAckNeverNamesALaterMessage

- name: a trimmed partition sends progress acks
  file: client/worker/partition.go
  old: ' && !p.trimmed'
  new: ''
  package: client/worker
  test: TestATrimmedPartitionSendsNoProgressAck

- name: a message that may be set aside fails a later one with the same ID
  file: client/worker/partition.go
  old: '!p.canAckTwice(p.done+1)'
  new: 'false'
  package: client/worker
  test: TestAMessageThatMayBeSetAsideFailsNoLaterOne
