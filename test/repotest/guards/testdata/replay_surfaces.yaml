- name: a bulk replay ignores the tenant of the request
  file: api/replay_many.go
  old: request.Tenant = x.tenant
  new: request.Tenant = broker.DefaultTenant
  package: api
  test: TestBulkReplaySelectsDeadLetters

- name: a bulk replay selects failures after its start
  file: api/replay_many.go
  old: " || request.To.After(now)"
  new: ""
  package: api
  test: TestBulkReplayDoesNotSelectALaterFailure

- name: the client does not repeat the bound of a bulk replay
  file: client/replay.go
  old: r.To = total.To
  new: _ = total.To
  package: client
  test: TestBulkReplayKeepsItsBoundAndLimit

- name: a replay for one group uses the route that older brokers widen
  file: client/replay.go
  old: return path + "/group", nil
  new: return path, nil
  package: client
  test: TestAnOlderBrokerCannotWidenAReplay

- name: pending replays are counted for another tenant
  file: admin/replays.go
  old: f.Tenant = &tenant
  new: _ = tenant
  package: api
  test: TestPendingReplaysCountAsUnfinished

- name: a copy finishes without the pending replays
  file: cli/internal/queuecopy/replays.go
  old: state.PendingReplays > 0
  new: state.PendingReplays < 0
  package: cli/internal/queuecopy
  test: TestACopyDoesNotFinishWithPendingReplays
