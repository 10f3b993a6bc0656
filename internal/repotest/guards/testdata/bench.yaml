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
