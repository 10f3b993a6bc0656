- name: a commit that was sent to a silent server is spooled too
  file: pg/outcome.go
  old: "!d.awaitsOutcome(lost):\n\t\t\treturn nil, fmt.Errorf(\"%w: %w\", ErrUnknownOutcome, in.cause)"
  new: "!d.awaitsOutcome(lost):\n\t\t\treturn nil, err"
  package: internal/feature/spool
  test: TestACommitThatWasSentToASilentServerIsNotSpooled

- name: replay ignores a changed checkpoint
  file: internal/feature/spool/store.go
  old: return tx.AdvanceSpool(p.header.id, p.stored.String(), next.String())
  new: return nil
  package: internal/feature/spool
  test: TestAnOutdatedCheckpointStoresNothing

- name: the files of another installation are replayed
  file: internal/feature/spool/replay.go
  old: cluster != s.config.Cluster && cluster != s.trusted
  new: 'false'
  package: internal/feature/spool
  test: TestEncryptedFilesNeedTheKeyAndForeignOnesConsent

- name: replay skips messages that a failover has lost
  file: internal/feature/spool/replay.go
  old: "stored.count() < p.stored.count()"
  new: "false"
  package: internal/feature/spool
  test: TestAPassStartsAgainWhenAFailoverHasLostItsCheckpoint

- name: pushes are spooled into an empty mount point
  file: internal/feature/spool/displaced.go
  old: "err != nil || !os.SameFile"
  new: "err == nil && !os.SameFile"
  package: internal/feature/spool
  test: TestNothingIsSpooledIntoAnEmptyMountPoint
