# The eviction of Kafka members after a failover, a restore or a crash.

- name: a new connection does not wait for the epoch
  file: pg/conn_setup.go
  old: "return d.enterEpoch(ctx, conn)"
  new: "return nil"
  package: pg
  test: TestBrokersThatFindANewHistoryTogetherEvictOnceBeforeAnyStatement

- name: brokers begin epochs side by side
  file: pg/internal/kafkaepoch/sql/lock.sql
  old: "in exclusive mode"
  new: "in access share mode"
  package: pg
  test: TestBrokersThatFindANewHistoryTogetherEvictOnceBeforeAnyStatement

- name: the first epoch evicts
  file: pg/internal/kafkaepoch/keeper.go
  old: "if current == nil && !k.leaves(reached) {"
  new: "if false {"
  package: pg
  test: TestBrokersThatFindANewHistoryTogetherEvictOnceBeforeAnyStatement

- name: an epoch is below a stored one
  file: pg/internal/kafkaepoch/sql/add.sql
  old: "max(e.epoch) + 1"
  new: "min(0)"
  package: pg
  test: TestARestoredTableBeginsAnEpoch

- name: an epoch is below a lost one
  file: pg/internal/kafkaepoch/sql/add.sql
  old: "$2::int + 1"
  new: "$2::int * 0"
  package: pg
  test: TestWhichEventsOfAServerEvictKafkaMembers

- name: a restart and a later statistics reset count as a crash
  file: pg/internal/kafkaepoch/server.go
  old: "return s.Timeline != \"\" && s != stored"
  new: "return false"
  package: pg
  test: TestWhichEventsOfAServerEvictKafkaMembers

- name: a pooler hides a new history
  file: pg/internal/pgsettings/session.go
  old: if s.fence != "" {
  new: if false {
  package: pg
  test: TestWhichEventsOfAServerEvictKafkaMembers

- name: a build below the floor begins an epoch
  file: pg/internal/kafkaepoch/keeper.go
  old: "k.config.Gate(ctx, tx); err != nil"
  new: "error(nil); err != nil"
  package: pg
  test: TestABrokerThatMayNotWriteConnectsAndBeginsTheEpochLater

- name: another tenant's offsets are lowered
  file: pg/sql/kafka/kafka_cap_offsets.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: pg
  test: TestEvictionLowersOffsetsBeyondTheEndOfTheLog

- name: a commit precedes the eviction
  file: internal/frontend/kafka/group/offsets.go
  old: "c.db.ConfirmServer(ctx); err != nil"
  new: "error(nil); err != nil"
  package: internal/frontend/kafka/group
  test: TestNoCommitIsAcceptedBeforeTheEvictionAfterAFailover

- name: an evicted member rejoins with its partitions
  file: internal/frontend/kafka/group/membership.go
  old: "if claiming < 0 {"
  new: "if true {"
  package: internal/frontend/kafka/group
  test: TestAnEvictedMemberThatClaimsPartitionsIsRefusedAtItsSync
