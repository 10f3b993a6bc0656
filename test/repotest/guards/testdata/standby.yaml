- name: an empty write commits without the standby
  file: pg/transaction.go
  old: "if gate.standbys {"
  new: "if false {"
  package: pg
  test: TestWhatWritesNothingWaitsForTheStandby

- name: an empty bundle or batch commits without the standby
  file: pg/standby.go
  old: "if g.standbys {"
  new: "if false {"
  package: pg
  test: TestWhatWritesNothingWaitsForTheStandby

- name: a rollback returns without the standby
  file: pg/standby.go
  old: "if !g.standbys || failed {"
  new: "if true || failed {"
  package: pg
  test: TestWhatWritesNothingWaitsForTheStandby

- name: a cancelled wait counts as a commit
  file: internal/storage/pgconnect/parse.go
  old: pool.ConnConfig.OnNotice = failUnreplicatedCommit
  new: _ = failUnreplicatedCommit
  package: pg
  test: TestWhatWritesNothingWaitsForTheStandby

- name: a promoted standby confirms a read of the old primary
  file: pg/standby.go
  old: InHistory(ctx, read), settleTimeout
  new: InHistory(ctx, 0*read), settleTimeout
  package: pg
  test: TestAPromotedStandbyConfirmsNothingOfTheOldPrimary

- name: a pooler hides which server has confirmed a read
  file: pg/internal/pgsettings/session.go
  old: if s.fence != "" {
  new: if false {
  package: pg
  test: TestAPromotedStandbyConfirmsNothingBehindAPooler

- name: a round with acks rolls back without the standby
  file: broker/internal/delivery/round.go
  old: return r.claim == nil })
  new: return false })
  package: test/standbytest
  test: TestRepeatedRequestsWaitForTheStandby

- name: a repeated ack of a partition is refused without the standby
  file: broker/internal/ack/ack.go
  old: "if len(ended) == 0 {"
  new: "if len(ended) >= 0 {"
  package: test/standbytest
  test: TestRepeatedRequestsWaitForTheStandby

- name: a pop trusts a registration that the standby lacks
  file: broker/internal/pop/pop.go
  old: "err == nil && group.Registered && group.Start.Mode == pg.StartNew"
  new: "false"
  package: test/standbytest
  test: TestRepeatedRequestsWaitForTheStandby

- name: a rider's refusal is reported although its wait failed
  file: api/riders.go
  old: ok && rollback.Reason != broker.ReasonDatabase &&
  new: ok && rollback != nil &&
  package: test/standbytest
  test: TestRepeatedRequestsWaitForTheStandby

- name: a FIFO send trusts originals whose wait was cancelled
  file: broker/internal/sqs/send_unique.go
  old: "if errors.Is(err, contract.ErrRetry) {"
  new: "if true {"
  package: test/standbytest
  test: TestRepeatedRequestsWaitForTheStandby

- name: a key is read without the standby
  file: feature/kv/store/store.go
  old: pg.ReadSettled(
  new: pg.Read(
  package: test/standbytest
  test: TestRepeatedRequestsWaitForTheStandby

- name: HTTP administration responds without the standby
  file: api/internal/web/settle.go
  old: x.settle == nil || !mayMeanDone
  new: true || !mayMeanDone
  package: test/standbytest
  test: TestRepeatedRequestsWaitForTheStandby

- name: Kafka administration responds without the standby
  file: api/kafka/settle.go
  old: len(done) == 0 ||
  new: true ||
  package: test/standbytest
  test: TestRepeatedRequestsWaitForTheStandby

- name: SQS administration responds without the standby
  file: api/sqs/action/settle.go
  old: if !changesQueue(input) {
  new: if true {
  package: test/standbytest
  test: TestRepeatedRequestsWaitForTheStandby
