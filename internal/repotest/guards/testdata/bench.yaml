- name: a slow cluster's backlog counts as lost
  file: bench/drain.go
  old: "l.consumed.Load() == before"
  new: "l.consumed.Load() >= before"
  package: bench
  test: TestConsumersContinueWhileTheyMakeProgress

- name: consumers wait on for lost messages
  file: bench/drain.go
  old: "l.consumed.Load() == before"
  new: "l.consumed.Load() < before"
  package: bench
  test: TestConsumersContinueWhileTheyMakeProgress

- name: consumers work for any time after the span
  file: bench/drain.go
  old: "grace + maxOvertime"
  new: "grace + 100*maxOvertime"
  package: bench
  test: TestConsumersContinueWhileTheyMakeProgress
