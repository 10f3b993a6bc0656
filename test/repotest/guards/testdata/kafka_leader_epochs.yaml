# Leader epochs, by which consumers notice a failover.

- name: an old epoch is not fenced
  file: internal/frontend/kafka/leaderepoch/epochs.go
  old: "return kerr.FencedLeaderEpoch.Code"
  new: "return 0"
  package: internal/frontend/kafka
  test: TestEpochsFenceRequests

- name: a batch crosses the end of its epoch
  file: internal/frontend/kafka/leaderepoch/epochs.go
  old: "log.Runs[:runs]"
  new: "log.Runs[:]"
  package: internal/frontend/kafka
  test: TestEpochsOfBatchesAndOffsets

- name: a newer epoch causes no reload
  file: internal/frontend/kafka/leaderepoch/cache.go
  old: " && named <= last.epochs.Current()"
  new: ""
  package: internal/frontend/kafka
  test: TestEpochsFenceRequests

- name: cached epochs outlive their history
  file: internal/frontend/kafka/leaderepoch/cache.go
  old: " && last.history == c.db.History()"
  new: ""
  package: internal/frontend/kafka
  test: TestEpochsApplyToTheRequestThatFindsACrash

- name: a fetch is checked only before its read
  file: internal/frontend/kafka/fetch.go
  old: "epochs, err = s.epochs.Get(ctx, leaderepoch.None)"
  new: "_, err = s.epochs.Get(ctx, leaderepoch.None)"
  package: internal/frontend/kafka
  test: TestEpochsApplyToTheRequestThatFindsACrash

- name: an end is read in another epoch
  file: internal/frontend/kafka/leader_epoch.go
  old: "after.Current() != epochs.Current()"
  new: "after == nil"
  package: internal/frontend/kafka
  test: TestEpochsApplyToTheRequestThatFindsACrash

- name: a commit is stored in another epoch
  file: internal/frontend/kafka/leader_epoch.go
  old: "pg.InHistory(ctx, s.env.DB.CurrentHistory())"
  new: "ctx"
  package: internal/frontend/kafka
  test: TestEpochsApplyToTheRequestThatFindsACrash

- name: a commit is not capped
  file: internal/frontend/kafka/leader_epoch.go
  old: "min(offset.Offset, foundOrEnd(end))"
  new: "max(offset.Offset, 0)"
  package: internal/frontend/kafka
  test: TestEpochsCapCommits

- name: the epoch of another cluster caps a commit
  file: internal/frontend/kafka/leaderepoch/epochs.go
  old: " && epoch >= e[0].Number"
  new: ""
  package: internal/frontend/kafka
  test: TestEpochsCapCommits

- name: the starts of epochs can fall
  file: internal/frontend/kafka/leaderepoch/store/epochs.sql
  old: "min(e.started_at) over (order by e.epoch desc)"
  new: "e.started_at"
  package: internal/frontend/kafka
  test: TestEpochEnds

- name: epochs are checked before finalize
  file: internal/frontend/kafka/leaderepoch/cache.go
  old: "RequireStep(ctx, migration.KafkaTransactions)"
  new: "RequireStep(ctx, migration.Kafka)"
  package: internal/frontend/kafka
  test: TestEpochsAndSearchesWaitForFinalize

- name: the ends of epochs need no role
  file: internal/frontend/kafka/leader_epoch.go
  old: "c.allows(auth.ReadOnly"
  new: "c.allows(auth.Public"
  package: internal/frontend/kafka
  test: TestReadsAndDeletionsAreRefusedWithoutTheirRoleOrWhenTooLarge

- name: the ends of epochs have no limit
  file: internal/frontend/kafka/leader_epoch.go
  old: "len(slots) > maxReadPartitions"
  new: "false"
  package: internal/frontend/kafka
  test: TestReadsAndDeletionsAreRefusedWithoutTheirRoleOrWhenTooLarge
