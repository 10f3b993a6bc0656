- name: a queued request is served after its token has expired
  file: internal/frontend/kafka/conn_write.go
  old: 'request.recheck != nil'
  new: 'false'
  package: internal/frontend/kafka
  test: TestARequestIsNotServedIfItsTokenExpiresBeforeItsTurn

- name: a long poll keeps the overdraft
  file: internal/frontend/kafka/memory/budget.go
  old: 'b.overdrawn != nil &&'
  new: 'b.overdrawn == h &&'
  package: internal/frontend/kafka/memory
  test: TestTheOverdraftEndsWhenOtherRequestsReturnTheirMemory
