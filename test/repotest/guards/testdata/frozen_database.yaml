- name: pushes that waited for a silent server are spooled in any order
  file: internal/feature/spool/push.go
  old: position.awaitEarlier()
  new: _ = position
  package: internal/feature/spool
  test: TestAPushIsSpooledBehindEarlierOnesDuringAnOutage

- name: a commit that was sent to a silent server is spooled too
  file: pg/outcome.go
  old: "!d.awaitsOutcome(lost):\n\t\t\treturn nil, fmt.Errorf(\"%w: %w\", ErrUnknownOutcome, in.cause)"
  new: "!d.awaitsOutcome(lost):\n\t\t\treturn nil, err"
  package: internal/feature/spool
  test: TestACommitThatWasSentToASilentServerIsNotSpooled

- name: a slow statement is taken for a silent server
  file: internal/storage/pgconnect/watchdog.go
  old: w.startHandshake(ctx, e)
  new: _ = ctx
  package: internal/storage/pgconnect
  test: TestASlowStatementOnTheOnlyConnectionSucceeds

- name: idle connections are probed
  file: internal/storage/pgconnect/watchdog.go
  old: e.waiting.Load() == 0
  new: 'false'
  package: internal/storage/pgconnect
  test: TestIdleConnectionsAreNotProbed

- name: a former server's silence stops requests to the current one
  file: internal/storage/pgconnect/watchdog.go
  old: w.current == nil || w.current == e
  new: 'true'
  package: internal/storage/pgconnect
  test: TestAFormerServerFallsSilentWithoutAffectingTheCurrentOne
