- name: a slow cluster's backlog counts as lost
  file: bench/stall.go
  old: "w.consumed() == before"
  new: "w.consumed() >= before"
  package: bench
  test: TestConsumersContinueWhileTheyMakeProgress

- name: consumers wait on for lost messages
  file: bench/stall.go
  old: "w.consumed() == before"
  new: "w.consumed() < before"
  package: bench
  test: TestConsumersContinueWhileTheyMakeProgress

- name: consumers work for any time after the span
  file: bench/stall.go
  old: "grace + maxOvertime"
  new: "grace + 100*maxOvertime"
  package: bench
  test: TestConsumersContinueWhileTheyMakeProgress

- name: a push overtakes its connection's spooled messages
  file: bench/push.go
  old: "if w.spooling {"
  new: "if false {"
  package: bench
  test: TestAConnectionStaysWithASpoolingBroker

- name: a connection stays with a dead spooling broker
  file: bench/push.go
  old: "w.spooling = false"
  new: ""
  package: bench
  test: TestAConnectionLeavesASpoolingBrokerThatDoesNotRespond
