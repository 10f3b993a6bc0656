- name: a connection starts an append for every partition at once
  file: internal/frontend/kafka/produce/session.go
  old: "s.workers >= sessionWorkers || "
  new: ""
  package: internal/frontend/kafka/produce
  test: TestAConnectionHasABoundedNumberOfAppends

- name: all connections together start any number of appends
  file: internal/frontend/kafka/produce/service.go
  old: "NewWeighted(sharedWorkers)"
  new: "NewWeighted(2 * sharedWorkers)"
  package: internal/frontend/kafka/produce
  test: TestPartitionsTakeTurnsWhenWorkersAreShort

- name: partitions without a worker wait out an outage one after another
  file: internal/frontend/kafka/produce/session.go
  old: "\t\ts.discardReady()\n"
  new: ""
  package: internal/frontend/kafka/produce
  test: TestPartitionsWithoutAWorkerDoNotEachWaitOutAnOutage

- name: every first use of a topic marks it again
  file: broker/topic.go
  old: "known.options.Topic() && known.format >= format"
  new: "known == nil"
  package: broker
  test: TestConcurrentFirstUsesShareTheMarking
