# Which delay a failed message gets, and what uses an attempt.

- name: a partition ignores the queue's back-off
  file: broker/internal/ackrule/ackrule.go
  old: "items[i].Delay = nil"
  new: "continue"
  package: client/worker
  test: TestRetryRules

- name: a retry loses its delay
  file: broker/internal/ackrule/ackrule.go
  old: "item.Status == Failed && item.PreferQueueBackoff"
  new: "item.PreferQueueBackoff"
  package: client/worker
  test: TestRetryRules

- name: a key ignores the queue's back-off
  file: broker/internal/delivery/reject.go
  old: " || a.PreferQueueBackoff && backoff > 0"
  new: ""
  package: client/worker
  test: TestRetryRules

- name: a replay keeps its failures
  file: broker/replay_group.go
  old: "WithoutHeader(retryqueue.FailuresHeader)"
  new: "WithoutHeader(retryqueue.FailuresHeader + \"x\")"
  package: client/worker
  test: TestRetryRules

- name: a message is set aside for longer than the maximum
  file: client/worker/backoff.go
  old: "min(millis, maxMs)"
  new: "min(millis, 10*maxMs)"
  package: client/worker
  test: TestRetryRules

- name: a stop uses an attempt of an inbox row
  file: client/inbox/inbox.go
  old: "if ctx.Err() != nil { // the worker"
  new: "if false { // the worker"
  package: client/inbox
  test: TestAHandlerThatAStopCancelsUsesNoAttempt
