- name: every broker changes the delivery mode to that of its file
  file: internal/feature/connector/host/delivery_mode.go
  old: d.host.terms.Load() == 0
  new: d.host.terms.Load() < 0
  package: internal/feature/connector/host
  test: TestBrokersWithAnotherFileFollowTheLeader

- name: the delivery mode is read and changed for another tenant
  file: internal/feature/connector/host/delivery_mode.go
  old: cmp.Or(d.config.Tenant, broker.DefaultTenant)
  new: broker.DefaultTenant
  package: internal/feature/connector/host
  test: TestBrokersWithAnotherFileFollowTheLeader

- name: key delivery retries without a limit
  file: internal/feature/connector/host/deliver_once.go
  old: d.isFinal(err, m.DeliveryAttempt)
  new: d.isFinal(err, 1)
  package: internal/feature/connector/host
  test: TestOnlyTheLastOrAPermanentFailureIsNotRetried

- name: the status keeps the error of every waiting message
  file: internal/feature/connector/host/deliver_once.go
  old: len(r.byMessage) >= maxRetryErrors
  new: "false"
  package: internal/feature/connector/host
  test: TestErrorsOfWaitingMessagesAreBounded

- name: a pause does not wait for running attempts
  file: internal/feature/connector/host/destination.go
  old: taken < cap(d.sending) &&
  new: taken < cap(d.sending)-1 &&
  package: internal/feature/connector/host
  test: TestAPauseWaitsForRunningAttempts
