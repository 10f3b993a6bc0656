- name: an expression closes its selector
  file: broker/internal/filter/parse.go
  old: "p.skipBlanks() < len(p.text)"
  new: "false"
  package: broker/internal/filter
  test: TestInvalidExpressionsHaveAPositionAndAHint

- name: an expression has any length
  file: broker/internal/filter/check.go
  old: "len(expression) > MaxExpressionBytes"
  new: "false"
  package: broker/internal/filter
  test: TestInvalidExpressionsHaveAPositionAndAHint

- name: descendant segments nest
  file: broker/internal/filter/parse.go
  old: "s.descendant && p.descending"
  new: "false"
  package: broker/internal/filter
  test: TestInvalidExpressionsHaveAPositionAndAHint

- name: regular expressions have any size
  file: broker/internal/filter/parse.go
  old: "p.instructions > maxInstructions"
  new: "false"
  package: broker/internal/filter
  test: TestInvalidExpressionsHaveAPositionAndAHint

- name: topic patterns have no limit
  file: broker/internal/filter/filter.go
  old: "i >= MaxTopics || size > MaxTopicBytes"
  new: "size < 0"
  package: broker/internal/filter
  test: TestInvalidTopicsNameThePattern

- name: an evaluation has no budget
  file: broker/internal/filter/evaluate.go
  old: "e.budget -= int64(units)"
  new: "_ = units"
  package: broker/internal/filter
  test: TestAnUndecidedMessageIsDelivered

- name: an undecided message is skipped
  file: broker/internal/filter/filter.go
  old: "matches || e.undecided()"
  new: "matches"
  package: broker/internal/filter
  test: TestAnUndecidedMessageIsDelivered

- name: a client accepts a broker that ignores its filter
  file: client/group_settings.go
  old: "topicsIgnored || filterIgnored"
  new: "topicsIgnored && filterIgnored && false"
  package: client/worker
  test: TestAWorkerDoesNotPopWithoutItsFilter

- name: any broker changes a destination's filter
  file: internal/feature/connector/host/filter.go
  old: "d.host.terms.Load() == 0"
  new: "false"
  package: internal/feature/connector/host
  test: TestABrokerWithAnotherFilterWaitsForTheLeader

- name: a destination sends what its file excludes
  file: internal/feature/connector/host/filter.go
  old: "d.excludes(&m.Message)"
  new: "false"
  package: internal/feature/connector/host
  test: TestADestinationSendsWhatItsFilterMatches

- name: a broker with an older file completes what the stored filter selects
  file: internal/feature/connector/host/filter.go
  old: "d.alignFilter(ctx) == nil"
  new: "true"
  package: internal/feature/connector/host
  test: TestABrokerWithAnOlderFilterLeavesWhatTheNewOneSelects

- name: a destination without a filter keeps one that was stored later
  file: internal/feature/connector/host/filter.go
  old: "d.host.env.DB.HasStep(migration.OpenMessages)"
  new: "d.filter != nil && d.host.env.DB.HasStep(migration.OpenMessages)"
  package: internal/feature/connector/host
  test: TestALeaderWithoutAFilterRemovesOneThatWasStoredLater
