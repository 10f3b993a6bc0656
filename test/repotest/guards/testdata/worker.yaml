- name: a key runs twice at once in one process
  file: client/worker/exclusion.go
  old: e.since[s]; busy {
  new: e.since[s]; busy && false {
  package: client/worker
  test: TestAnAbandonedHandlerKeepsItsKeyButNotItsLease

- name: an abandoned handler frees its slot
  file: client/worker/scheduler.go
  old: if r.abandoned != nil {
  new: if false {
  package: client/worker
  test: TestAnAbandonedHandlerKeepsItsSlot

- name: the messages of a key run concurrently
  file: client/worker/run.go
  old: index != nil && keyOf(m) != ""
  new: index != nil && false
  package: client/worker
  test: TestKeysStayInOrderThroughFailures

- name: a key continues after a refused ack
  file: client/worker/message_acks.go
  old: a.run.refused.Store(true)
  new: a.run.refused.Store(false)
  package: client/worker
  test: TestAKeyStopsAfterARefusedAck

- name: a worker keeps messages that it cannot start
  file: client/worker/message_lease.go
  old: r.lease == l && !r.singly
  new: r.lease == l && false
  package: client/worker
  test: TestMessagesThatCannotStartSoonAreHandedBack

- name: a worker with message delivery pops beyond its byte limit
  file: client/worker/source.go
  old: ' && s.budget.allowance() > 0'
  new: ''
  package: client/worker
  test: TestMaxBytesBoundsLeasedMessages
