# The Kafka group coordinator: fences, tenants, roles and limits.

- name: a commit does not lock its group
  file: internal/frontend/kafka/group/store/commit_fence.sql
  old: "$2 for share"
  new: "$2"
  package: internal/frontend/kafka/group
  test: TestCommitThatWaitsForAnEvictionIsRefused

- name: a refused commit is kept
  file: internal/frontend/kafka/group/store/offsets.go
  old: "func() bool { return allowed() }"
  new: "func() bool { return true }"
  package: internal/frontend/kafka/group
  test: TestOnlyTheCurrentGenerationCommits

- name: commits overtake a waiting transition
  file: internal/frontend/kafka/group/store/offsets.go
  old: "\tpg.AwaitKafkaTurn(batch, key.Tenant, key.Name, true)\n"
  new: ""
  package: internal/frontend/kafka/group
  test: TestRebalanceAndSeekWaitForACommitInProgress

- name: an old generation commits
  file: internal/frontend/kafka/group/state/group.go
  old: "if generation != g.Generation {"
  new: "if false {"
  package: internal/frontend/kafka/group/state
  test: TestWhoMayCommitAndHeartbeat

- name: a replaced static member commits
  file: internal/frontend/kafka/group/state/group.go
  old: "if m.ID != who.MemberID {"
  new: "if false {"
  package: internal/frontend/kafka/group
  test: TestRestartedStaticMemberFencesItsPredecessor

- name: a client without a member commits in a live group
  file: internal/frontend/kafka/group/state/group.go
  old: "if g.Phase != Empty {"
  new: "if false {"
  package: internal/frontend/kafka/group
  test: TestOnlyTheCurrentGenerationCommits

- name: a seek keeps the members
  file: pg/kafka_groups.go
  old: "return true, evictKafkaMembers(ctx, tx, queue.Tenant, queue.Name, []string{group})"
  new: "return true, nil"
  package: internal/frontend/kafka/group
  test: TestWhateverMovesCursorsEvictsMembers

- name: a purge keeps the members
  file: pg/kafka_groups.go
  old: "if err != nil || len(groups) == 0 {"
  new: "if true {"
  package: internal/frontend/kafka/group
  test: TestWhateverMovesCursorsEvictsMembers

- name: a seek keeps the exact offset
  file: pg/sql/kafka/kafka_forget_offsets.sql
  old: "c.kafka_committed is not null"
  new: "false"
  package: internal/frontend/kafka/group
  test: TestOffsetsAreCursors

- name: a cursor passes the end of the log
  file: internal/frontend/kafka/group/store/commit_cursors.sql
  old: "least(w.next, w.log_end)"
  new: "w.next"
  package: internal/frontend/kafka/group
  test: TestOffsetsAreCursors

- name: a commit moves a group with key delivery
  file: internal/frontend/kafka/group/store/commit_cursors.sql
  old: " and g.id > 0"
  new: ""
  package: internal/frontend/kafka/group
  test: TestRefusedJoinsAndSyncs

- name: sessions end during an outage
  file: internal/frontend/kafka/group/coordinator.go
  old: "clock.Recovered = now.Add(-time.Since(*outage))"
  new: "clock.Recovered = time.Time{}"
  package: internal/frontend/kafka/group
  test: TestOutageCausesNoRebalanceAndHidesNoCommit

- name: a commit skips the version gate
  file: pg/write_batch.go
  old: "d.knows.System, d.knows.Record).QueryRow"
  new: "1<<20, d.knows.Record).QueryRow"
  package: internal/frontend/kafka/group
  test: TestWritesStopAtTheGate

- name: a group of another tenant is read
  file: internal/frontend/kafka/group/store/read_group.sql
  old: "where g.tenant = $1 and"
  new: "where"
  package: internal/frontend/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: members of another tenant are loaded
  file: internal/frontend/kafka/group/store/read_group.sql
  old: "on m.tenant = $1 and"
  new: "on"
  package: internal/frontend/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: members of another tenant are described
  file: internal/frontend/kafka/group/store/read_members.sql
  old: "m.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/frontend/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: a member of another tenant commits
  file: internal/frontend/kafka/group/store/commit_member.sql
  old: "m.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/frontend/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: a member of another tenant sends heartbeats
  file: internal/frontend/kafka/group/store/heartbeat.sql
  old: "m.tenant = i.tenant and "
  new: ""
  package: internal/frontend/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: offsets of another tenant are read
  file: internal/frontend/kafka/group/store/read_offsets.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/frontend/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: offsets of another tenant are deleted
  file: pg/sql/kafka/kafka_delete_offsets.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/frontend/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: groups of another tenant are listed
  file: internal/frontend/kafka/group/store/list_groups.sql
  old: "g.tenant = $1 and "
  new: ""
  package: internal/frontend/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: cursors of another tenant are listed as groups
  file: internal/frontend/kafka/group/store/list_groups.sql
  old: "q.tenant = $1 and "
  new: ""
  package: internal/frontend/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: topics of another tenant make a group exist
  file: internal/frontend/kafka/group/store/group_topics.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/frontend/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: a seek evicts members of another tenant
  file: pg/sql/kafka/kafka_evict_members.sql
  old: "m.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/frontend/kafka
  test: TestASeekDeletesNoMemberOfAnotherTenant

- name: group requests need no role
  file: internal/frontend/kafka/group_grants.go
  old: "c.may(use.level) ||"
  new: "true ||"
  package: internal/frontend/kafka
  test: TestGroupRequestsNeedTheirRoles

- name: a group has any number of members
  file: internal/frontend/kafka/group/state/join.go
  old: "len(g.Members) >= MaxMembers"
  new: "false"
  package: internal/frontend/kafka/group/state
  test: TestGroupsAreBounded

- name: a group has any amount of metadata
  file: internal/frontend/kafka/group/state/join.go
  old: "size > MaxGroupBytes ||"
  new: "size < 0 ||"
  package: internal/frontend/kafka/group/state
  test: TestGroupsAreBounded

- name: a tenant has any number of groups
  file: internal/frontend/kafka/group/store/create_group.sql
  old: "< $3::bigint"
  new: "<= $3::bigint"
  package: internal/frontend/kafka/group
  test: TestRefusedJoinsAndSyncs

- name: offset metadata has any size
  file: internal/frontend/kafka/group/offsets.go
  old: "len(offset.Metadata) > MaxOffsetMetadata"
  new: "false"
  package: internal/frontend/kafka/group
  test: TestRefusedOffsets

- name: the leader deletes live groups
  file: pg/sql/kafka/kafka_delete_abandoned.sql
  old: "clock_timestamp() - make"
  new: "clock_timestamp() + make"
  package: pg
  test: TestCleanKafkaGroups

- name: a restart of the database ends sessions
  file: internal/frontend/kafka/group/store/read_group.sql
  old: "m.created_at < pg_postmaster_start_time()"
  new: "false"
  package: internal/frontend/kafka/group
  test: TestRestartThatNoBrokerNoticedCausesNoRebalance

- name: a seek gives an offset before the log's start
  file: internal/frontend/kafka/group/store/read_offsets.sql
  old: "where l.partition_id = p.id"
  new: "where false"
  package: internal/frontend/kafka/group
  test: TestSeekToTheBeginningGivesTheStartOfTheLog

- name: an assignment lets completed retention delete the backlog
  file: internal/frontend/kafka/group/store/seed_cursors.sql
  old: "or g.completes and"
  new: "or false and"
  package: internal/frontend/kafka/group
  test: TestAssignmentDoesNotCompleteTheBacklog

- name: a Kafka deletion takes a position that pops have moved
  file: pg/sql/kafka/kafka_delete_offsets.sql
  old: " and c.attempt_offset = -1"
  new: ""
  package: internal/frontend/kafka/group
  test: TestKafkaDeletionsKeepThePositionsOfOtherConsumers

- name: a Kafka deletion takes the position of a registered group
  file: pg/sql/kafka/kafka_delete_offsets.sql
  old: "g.registered_at is not null as"
  new: "false as"
  package: internal/frontend/kafka/group
  test: TestASharedPositionLosesOnlyItsKafkaOffset

- name: a transaction of another tenant keeps a mark
  file: pg/sql/kafka/kafka_topic_users.sql
  old: "t.tenant = q.tenant and "
  new: ""
  package: internal/frontend/kafka/group
  test: TestUnmarkWaitsForKafkaClients
