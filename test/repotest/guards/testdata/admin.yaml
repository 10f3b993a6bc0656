- name: a bad copy is verified
  file: cli/internal/queuecopy/finish.go
  old: 'case !bytes.Equal(original, copied):'
  new: 'case !bytes.Equal(original, original):'
  package: cli/internal/queuecopy
  test: TestCopyChecks/payload

- name: a checkpoint is written without its version
  file: cli/internal/queuecopy/checkpoint.go
  old: '.IfVersion(c.version)'
  new: ''
  package: cli/internal/queuecopy
  test: TestCopyChecks/concurrent

- name: the paused list has other tenants' queues
  file: feature/admin/store/list_paused.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: api/dashboard
  test: TestDashboardManagesQueuesAndGroups

- name: dead letters of other tenants are counted
  file: feature/admin/store/dead_letters_by_queue.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: api/dashboard
  test: TestDashboardManagesQueuesAndGroups

- name: another tenant's Kafka members are listed
  file: feature/admin/store/kafka_member_list.sql
  old: "k.tenant = $1"
  new: "$1::uuid is not null"
  package: api/dashboard
  test: TestDashboardManagesQueuesAndGroups

- name: another tenant's SQS messages are counted
  file: api/status_protocols.go
  old: "CountSQSMessages(x.Context(), x.Tenant,"
  new: "CountSQSMessages(x.Context(), broker.DefaultTenant,"
  package: api/dashboard
  test: TestDashboardManagesQueuesAndGroups

- name: a search covers another tenant's partitions
  file: api/message_search.go
  old: x.Context(), x.Tenant, search
  new: x.Context(), [16]byte{}, search
  package: api
  test: TestManagementRoutesUseTheTenantOfTheToken

- name: the states of a message are read as another tenant
  file: api/message_groups.go
  old: x.Context(), x.Tenant, asked
  new: x.Context(), uuid.Nil, asked
  package: api
  test: TestManagementRoutesUseTheTenantOfTheToken

- name: the states of another tenant's message are shown
  file: pg/sql/admin/message_places.sql
  old: q.tenant = $1
  new: $1::uuid is not null
  package: feature/admin
  test: TestSearchesAndGroupStatesStayWithinTheTenantAndTheirLimits

- name: open messages are listed for another tenant
  file: feature/admin/store/open_view_group.sql
  old: q.tenant = $1
  new: $1::uuid is not null
  package: feature/admin
  test: TestOpenMessagesStayWithinTheTenantAndGroup

- name: retry and dead-letter ignore the tenant of the request
  file: api/open_messages.go
  old: message.Tenant = x.Tenant
  new: message.Tenant = broker.DefaultTenant
  package: api
  test: TestOpenMessageRoutesUseTheTenantOfTheRequest

- name: a group is described for another tenant
  file: feature/admin/store/describe_group.sql
  old: where q.tenant = $1
  new: where $1::uuid is not null
  package: feature/admin
  test: TestOpenMessagesStayWithinTheTenantAndGroup

- name: a bulk replay ignores the tenant of the request
  file: api/replay_many.go
  old: request.Tenant = x.Tenant
  new: request.Tenant = broker.DefaultTenant
  package: api
  test: TestBulkReplaySelectsDeadLetters

- name: pending replays are counted for another tenant
  file: feature/admin/replays.go
  old: f.Tenant = &tenant
  new: _ = tenant
  package: api
  test: TestPendingReplaysCountAsUnfinished

- name: another tenant's queues are exported
  file: pg/sql/catalog/queues_after.sql
  old: "q.tenant = $1"
  new: "(true or q.tenant = $1)"
  package: cli
  test: TestExportAndApply

- name: another tenant's groups are exported
  file: broker/internal/manage/store/groups_after.sql
  old: "q.tenant = $1"
  new: "(true or q.tenant = $1)"
  package: cli
  test: TestExportAndApply

- name: the trail shows other tenants
  file: feature/audittrail/store/list.sql
  old: "w.tenant = $1::uuid"
  new: "$1::uuid is not null"
  package: feature/audittrail
  test: TestTrail

- name: the trail always shows the cluster
  file: feature/audittrail/store/list.sql
  old: "and $2::boolean"
  new: "and $2::boolean is not null"
  package: feature/audittrail
  test: TestTrail

- name: a tenant's admin sees changes to the cluster
  file: api/audit.go
  old: "!x.TenantFromToken && "
  new: ""
  package: test/audittest
  test: TestEveryChangeIsAudited

- name: the trail needs no admin role
  file: api/auth/level.go
  old: "below == \"audit\""
  new: "false"
  package: test/audittest
  test: TestEveryChangeIsAudited

- name: a tenant reads the activity of another's group
  file: feature/groupstats/store/find_group.sql
  old: "q.tenant = any (array[$1::uuid])"
  new: "$1::uuid is not null"
  package: feature/groupstats
  test: TestActivityIsStoredAndExpires

- name: Kafka members are workers of another tenant's queue
  file: feature/groupstats/store/kafka_members.sql
  old: " and q.tenant = any (array[i.tenant])"
  new: ""
  package: feature/groupstats
  test: TestEveryWayToConsumeIsCounted

- name: pending counts and searches reach other tenants
  file: feature/admin/pending.go
  old: "store.ListQueues(ctx, r.db, tenant, given(name))"
  new: "store.ListAllQueues(ctx, r.db)"
  package: api/dashboard
  test: TestDashboardManagesQueuesAndGroups

- name: the size of another tenant's queue is read
  file: pg/sql/stats/size_list.sql
  old: "tenant = $4::uuid"
  new: "$4::uuid is not null"
  package: feature/sizelimit
  test: TestAFullQueueRefusesOnEveryBrokerUntilItHasRoom

- name: a tenant reads the worker filters of another's group
  file: feature/workerfilter/store/find.sql
  old: "q.tenant = any (array[$1::uuid])"
  new: "$1::uuid is not null"
  package: feature/workerfilter
  test: TestAnnouncementsAreSharedBoundedAndExpire

- name: a key announces a filter in a group that it cannot consume
  file: api/worker_filters.go
  old: "!x.May(grant.ToConsume(queue, group))"
  new: "!x.May(grant.ToInspectGroup(queue, group))"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant
