- name: a read-only token produces
  file: api/kafka/produce.go
  old: "c.allows(auth.WriteOnly"
  new: "c.allows(auth.Public"
  package: api/kafka
  test: TestProducingNeedsARoleThatMayWrite

- name: a read-only token gets a producer ID
  file: api/kafka/produce.go
  old: "case !c.mayProduceSome():"
  new: "case false:"
  package: api/kafka
  test: TestProducingNeedsARoleThatMayWrite

- name: Produce ignores the connection's tenant
  file: api/kafka/produce.go
  old: "Tenant: c.tenant, "
  new: ""
  package: api/kafka
  test: TestProducersStayInTheirTenant

- name: a new connection does not wait for the epoch
  file: pg/conn_setup.go
  old: "return d.enterEpoch(ctx, conn)"
  new: "return nil"
  package: pg
  test: TestBrokersThatFindANewHistoryTogetherEvictOnceBeforeAnyStatement

- name: another tenant's offsets are lowered
  file: pg/sql/kafka/kafka_cap_offsets.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: pg
  test: TestEvictionLowersOffsetsBeyondTheEndOfTheLog

- name: a commit precedes the eviction
  file: api/kafka/group/offsets.go
  old: "c.db.ConfirmServer(ctx); err != nil"
  new: "error(nil); err != nil"
  package: api/kafka/group
  test: TestNoCommitIsAcceptedBeforeTheEvictionAfterAFailover

- name: a commit does not lock its group
  file: api/kafka/group/store/commit_fence.sql
  old: "$2 for share"
  new: "$2"
  package: api/kafka/group
  test: TestCommitThatWaitsForAnEvictionIsRefused

- name: an old generation commits
  file: api/kafka/group/state/group.go
  old: "if generation != g.Generation {"
  new: "if false {"
  package: api/kafka/group/state
  test: TestWhoMayCommitAndHeartbeat

- name: a replaced static member commits
  file: api/kafka/group/state/group.go
  old: "if m.ID != who.MemberID {"
  new: "if false {"
  package: api/kafka/group
  test: TestRestartedStaticMemberFencesItsPredecessor

- name: a commit skips the version gate
  file: pg/write_batch.go
  old: "d.knows.System, d.knows.Record, 0).QueryRow"
  new: "1<<20, d.knows.Record, 0).QueryRow"
  package: api/kafka/group
  test: TestWritesStopAtTheGate

- name: a group of another tenant is read
  file: api/kafka/group/store/read_group.sql
  old: "where g.tenant = $1 and"
  new: "where"
  package: api/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: members of another tenant are loaded
  file: api/kafka/group/store/read_group.sql
  old: "on m.tenant = $1 and"
  new: "on"
  package: api/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: members of another tenant are described
  file: api/kafka/group/store/read_members.sql
  old: "m.tenant = $1"
  new: "$1::uuid is not null"
  package: api/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: a member of another tenant commits
  file: api/kafka/group/store/commit_member.sql
  old: "m.tenant = $1"
  new: "$1::uuid is not null"
  package: api/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: a member of another tenant sends heartbeats
  file: api/kafka/group/store/heartbeat.sql
  old: "m.tenant = i.tenant and "
  new: ""
  package: api/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: offsets of another tenant are read
  file: api/kafka/group/store/read_offsets.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: api/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: offsets of another tenant are deleted
  file: pg/sql/kafka/kafka_delete_offsets.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: api/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: groups of another tenant are listed
  file: api/kafka/group/store/list_groups.sql
  old: "g.tenant = $1 and "
  new: ""
  package: api/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: cursors of another tenant are listed as groups
  file: api/kafka/group/store/list_groups.sql
  old: "q.tenant = $1 and "
  new: ""
  package: api/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: topics of another tenant make a group exist
  file: api/kafka/group/store/group_topics.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: api/kafka
  test: TestGroupsOfTenantsAreSeparate

- name: a seek evicts members of another tenant
  file: pg/sql/kafka/kafka_evict_members.sql
  old: "m.tenant = any (array[e.tenant])"
  new: "$1::uuid is not null"
  package: api/kafka
  test: TestASeekDeletesNoMemberOfAnotherTenant

- name: group requests need no role
  file: api/kafka/group_grants.go
  old: "c.may(use.level) ||"
  new: "true ||"
  package: api/kafka
  test: TestGroupRequestsNeedTheirRoles

- name: a transaction of another tenant keeps a mark
  file: pg/sql/kafka/kafka_topic_users.sql
  old: "t.tenant = q.tenant and "
  new: ""
  package: api/kafka/group
  test: TestUnmarkWaitsForKafkaClients

- name: an old epoch is not fenced
  file: api/kafka/leaderepoch/epochs.go
  old: "return kerr.FencedLeaderEpoch.Code"
  new: "return 0"
  package: api/kafka
  test: TestEpochsFenceRequests

- name: a commit is stored in another epoch
  file: api/kafka/leader_epoch.go
  old: "pg.InHistory(ctx, s.env.DB.CurrentHistory())"
  new: "ctx"
  package: api/kafka
  test: TestEpochsApplyToTheRequestThatFindsACrash

- name: the ends of epochs need no role
  file: api/kafka/leader_epoch.go
  old: "c.allows(auth.ReadOnly"
  new: "c.allows(auth.Public"
  package: api/kafka
  test: TestReadsAndDeletionsAreRefusedWithoutTheirRoleOrWhenTooLarge

- name: requests are served before authentication
  file: api/kafka/sasl.go
  old: 'return s.authenticated || key == kmsg.ApiVersions'
  new: 'return true || key == kmsg.ApiVersions'
  package: api/kafka
  test: TestNothingIsServedBeforeAuthentication

- name: an expired session continues
  file: api/kafka/sasl.go
  old: 'c.session.token == "" || isSASL(key)'
  new: 'true'
  package: api/kafka
  test: TestAnExpiredSessionMustReauthenticate

- name: reauthentication changes the tenant
  file: api/kafka/sasl.go
  old: ' || tenant != session.tenant'
  new: ''
  package: api/kafka
  test: TestReauthenticationCannotChangeTheIdentity

- name: every token is an administrator
  file: api/kafka/sasl.go
  old: 'session.roles = identity.Roles'
  new: 'session.roles = auth.RoleAdmin'
  package: api/kafka
  test: TestTheTokenSelectsTheTenant

- name: a tenant token names any tenant
  file: api/kafka/sasl_credentials.go
  old: 'identity.Tenant == operatorClaim && namesTenant'
  new: 'namesTenant'
  package: api/kafka
  test: TestTheTokenSelectsTheTenant

- name: a token needs no tenant claim
  file: api/kafka/sasl_credentials.go
  old: 'case !claimsTenant:'
  new: 'case !claimsTenant && c.user == "":'
  package: api/kafka
  test: TestTheTokenSelectsTheTenant

- name: the user selects the tenant without a claim setting
  file: api/kafka/sasl_credentials.go
  old: "case !tenantClaim && !identity.IsKey(), "
  new: "case "
  package: api/kafka
  test: TestWithoutATenantClaimAllUseTheDefaultTenant

- name: a repeated batch from another broker is appended
  file: pg/sql/flush/flush_producers.sql
  old: "where l::bigint <> all (c.partitions))"
  new: "where true)"
  package: api/kafka
  test: TestProducerSequencesAreCheckedOnEveryBroker

- name: an old epoch is accepted
  file: internal/domain/sequence/history.go
  old: "case batch.Epoch < h.epoch:"
  new: "case false:"
  package: api/kafka
  test: TestProducerSequencesAreCheckedOnEveryBroker

- name: a queued request is served after its token has expired
  file: api/kafka/conn_write.go
  old: 'request.recheck != nil'
  new: 'false'
  package: api/kafka
  test: TestARequestIsNotServedIfItsTokenExpiresBeforeItsTurn

- name: a search ignores the tenant
  file: api/kafka/timesearch/find.go
  old: "Tenant: tenant,"
  new: "Tenant: broker.DefaultTenant,"
  package: api/kafka/timesearch
  test: TestSearchesAgreeWithAScan

- name: staged records hold the queue of another tenant
  file: pg/schema/sql/records_staged.sql
  old: "q.tenant = p.tenant and "
  new: ""
  package: pg/schema
  test: TestRecordsDownRefusesAQueueWithStagedRecords

- name: topic limits come from another tenant
  file: api/kafka/produce.go
  old: "ctx, target.Tenant,"
  new: "ctx, [16]byte{15: 1},"
  package: api/kafka
  test: TestProducersStayInTheirTenant

- name: tenants share IDs
  file: feature/kafkatxn/service.go
  old: "append(k.Tenant[:], k.Name...)"
  new: "[]byte(k.Name)"
  package: feature/kafkatxn
  test: TestTenantsShareNothing

- name: list reads other tenants
  file: feature/kafkatxn/store/list.sql
  old: "t.tenant = $1"
  new: "$1::uuid is not null"
  package: feature/kafkatxn
  test: TestTenantsShareNothing

- name: writers reads other tenants
  file: feature/kafkatxn/store/writers.sql
  old: "p.tenant = $1"
  new: "$1::uuid is not null"
  package: feature/kafkatxn
  test: TestTenantsShareNothing

- name: pending_offsets reads other tenants
  file: feature/kafkatxn/store/pending_offsets.sql
  old: "t.tenant = $1"
  new: "$1::uuid is not null"
  package: feature/kafkatxn
  test: TestTenantsShareNothing

- name: closing_stages reads other tenants
  file: feature/kafkatxn/store/closing_stages.sql
  old: "t.tenant = $1"
  new: "$1::uuid is not null"
  package: feature/kafkatxn
  test: TestTenantsShareNothing

- name: count_open reads other tenants
  file: feature/kafkatxn/store/count_open.sql
  old: "t.tenant = $1"
  new: "$1::uuid is not null"
  package: feature/kafkatxn
  test: TestTenantsShareNothing

- name: an old epoch is accepted
  file: feature/kafkatxn/service.go
  old: "t.Producer.Epoch != producer.Epoch"
  new: "false"
  package: feature/kafkatxn
  test: TestANewProducerFencesTheOldOne

- name: another producer is accepted
  file: feature/kafkatxn/service.go
  old: " || t.Producer.ID != producer.ID"
  new: ""
  package: feature/kafkatxn
  test: TestANewProducerFencesTheOldOne

- name: a fenced producer initializes again
  file: feature/kafkatxn/begin.go
  old: "sender.Producer == t.Previous"
  new: "true"
  package: feature/kafkatxn
  test: TestANewProducerFencesTheOldOne

- name: a transaction commits across a restore
  file: feature/kafkatxn/service.go
  old: "case t.Outdated:"
  new: "case false:"
  package: feature/kafkatxn
  test: TestNoTransactionCommitsAcrossARestore

- name: commit and abort overlap
  file: feature/kafkatxn/service.go
  old: "{id}, false)"
  new: "{id}, true)"
  package: feature/kafkatxn
  test: TestRequestsThatReachTwoBrokersAtOnceCountOnce

- name: a list shows another tenant's topics
  file: broker/internal/topic/store/list_topics.sql
  old: "q.tenant = $1 and"
  new: "$1::uuid is not null and"
  package: api/kafka
  test: TestTopicsAreKeptApartByTenant

- name: an ID finds another tenant's topic
  file: broker/internal/topic/list.go
  old: "if row.Tenant == tenant {"
  new: "if true {"
  package: api/kafka
  test: TestTopicsAreKeptApartByTenant

- name: a read-only token creates topics
  file: api/kafka/metadata.go
  old: "c.allows(auth.WriteOnly"
  new: "c.allows(auth.Public"
  package: api/kafka
  test: TestMetadata

- name: a token without roles reads Metadata
  file: api/kafka/topic_admin.go
  old: "return c.may(auth.ReadOnly) ||"
  new: "return true ||"
  package: api/kafka
  test: TestTopicRequestsNeedTheirRoles

- name: any role creates topics
  file: api/kafka/topic_create.go
  old: "c.may(auth.ReadWrite)"
  new: "c.may(auth.Public)"
  package: api/kafka
  test: TestTopicRequestsNeedTheirRoles

- name: any role alters topics
  file: api/kafka/topic_alter.go
  old: "c.checkTopic(auth.ReadWrite"
  new: "c.checkTopic(auth.Public"
  package: api/kafka
  test: TestTopicRequestsNeedTheirRoles

- name: read-write deletes topics
  file: api/kafka/topic_delete.go
  old: "\tif !c.mayTry(auth.Admin) {"
  new: "\tif c.may(auth.ReadWrite) {\n\t\tc = &call{tenant: c.tenant, roles: auth.RoleAdmin}\n\t}\n\tif !c.mayTry(auth.Admin) {"
  package: api/kafka
  test: TestTopicRequestsNeedTheirRoles

- name: an abort admits the producer of a lost epoch
  file: feature/kafkatxn/store/save.sql
  old: "then t.history"
  new: "then excluded.history"
  package: feature/kafkatxn
  test: TestNoTransactionCommitsAcrossARestore

- name: a transaction commits before the epoch of a restore has begun
  file: feature/kafkatxn/service.go
  old: "return s.env.DB.ConfirmServer(ctx)"
  new: "return nil"
  package: feature/kafkatxn
  test: TestATransactionAbortsAfterARestoreThatGrantsPrivilegesLast

- name: an epoch is below a lost one
  file: pg/internal/kafkaepoch/sql/add.sql
  old: "$2::int + 1"
  new: "$2::int * 0"
  package: pg
  test: TestWhichEventsOfAServerEvictKafkaMembers

- name: a build below the floor begins an epoch
  file: pg/internal/kafkaepoch/keeper.go
  old: "k.config.Gate(ctx, tx); err != nil"
  new: "error(nil); err != nil"
  package: pg
  test: TestABrokerThatMayNotWriteConnectsAndBeginsTheEpochLater
