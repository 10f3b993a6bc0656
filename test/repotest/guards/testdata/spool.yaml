- name: a commit that was sent to a silent server is spooled too
  file: pg/outcome.go
  old: "!d.awaitsOutcome(lost):\n\t\t\treturn nil, fmt.Errorf(\"%w: %w\", ErrUnknownOutcome, in.cause)"
  new: "!d.awaitsOutcome(lost):\n\t\t\treturn nil, err"
  package: feature/spool
  test: TestACommitThatWasSentToASilentServerIsNotSpooled

- name: replay ignores a changed checkpoint
  file: feature/spool/store.go
  old: return spoolstore.AdvanceSpool(ctx, tx, p.header.id, p.stored.String(), next.String())
  new: return nil
  package: feature/spool
  test: TestAnOutdatedCheckpointStoresNothing

- name: the files of another installation are replayed
  file: feature/spool/replay.go
  old: cluster != s.config.Cluster && cluster != s.trusted
  new: 'false'
  package: feature/spool
  test: TestEncryptedFilesNeedTheKeyAndForeignOnesConsent

- name: replay skips messages that a failover has lost
  file: feature/spool/replay.go
  old: "stored.count() < p.stored.count()"
  new: "false"
  package: feature/spool
  test: TestAPassStartsAgainWhenAFailoverHasLostItsCheckpoint

- name: pushes are spooled into an empty mount point
  file: feature/spool/displaced.go
  old: "err != nil || !os.SameFile"
  new: "err == nil && !os.SameFile"
  package: feature/spool
  test: TestNothingIsSpooledIntoAnEmptyMountPoint
