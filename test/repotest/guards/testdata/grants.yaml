- name: "admin dead_letters skips Inspect of row Queue"
  file: feature/admin/dead_letters.go
  old: "grant.Require(ctx, grant.ToInspect(row.Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToInspect(row.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "admin dead_letters skips Manage of letter Queue"
  file: feature/admin/dead_letters.go
  old: "grant.Require(ctx, grant.ToManage(letter.Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToManage(letter.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "admin messages skips Inspect of row Queue"
  file: feature/admin/messages.go
  old: "grant.Require(ctx, grant.ToInspect(row.Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToInspect(row.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "admin traces skips Inspect of rows Queue"
  file: feature/admin/traces.go
  old: "grant.Require(ctx, grant.ToInspect(rows[0].Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToInspect(rows[0].Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "broker bundle_acks skips Consume of s queue name"
  file: broker/internal/ack/transaction.go
  old: "grant.Require(ctx, grant.ToConsume(s.queue.Name, s.group)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToConsume(s.queue.Name, s.group)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "broker groupadmin skips Manage of name"
  file: broker/internal/manage/groupadmin.go
  old: "grant.Require(ctx, grant.ToManage(name)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToManage(name)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "broker message_acks skips Consume of queues group Queue name"
  file: broker/internal/ack/leased.go
  old: "grant.Require(ctx,"
  new: "grant.Require(grant.With(ctx, grant.All()),"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "broker replay skips Produce of item Queue"
  file: broker/internal/manage/replay.go
  old: "grant.Require(ctx, grant.ToProduce(item.Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToProduce(item.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "broker replay skips Manage of letter Queue"
  file: broker/internal/manage/replay.go
  old: "grant.Require(ctx, grant.ToManage(letter.Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToManage(letter.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "broker stream skips InspectGroup of owner queue name"
  file: broker/internal/txn/stream.go
  old: "grant.Require(ctx, grant.ToInspectGroup(owner.queue.Name, grant.EveryGroup)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToInspectGroup(owner.queue.Name, grant.EveryGroup)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "broker stream skips Consume of owner queue name"
  file: broker/internal/txn/stream.go
  old: "grant.Require(ctx, grant.ToConsume(owner.queue.Name, grant.EveryGroup)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToConsume(owner.queue.Name, grant.EveryGroup)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "cron cron skips Manage of d Message Queue"
  file: feature/cron/cron.go
  old: "grant.Require(ctx, grant.ToManage(d.Message.Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToManage(d.Message.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "cron cron skips Inspect of schedule Queue"
  file: feature/cron/cron.go
  old: "grant.RequireStored(ctx, grant.ToInspect(schedule.Queue)"
  new: "grant.RequireStored(grant.With(ctx, grant.All()), grant.ToInspect(schedule.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "cron cron skips Manage of message Queue"
  file: feature/cron/cron.go
  old: "grant.Require(ctx, grant.ToManage(message.Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToManage(message.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "cron store list lists every queue"
  file: feature/cron/store/list.sql
  old: "is null or queue like any"
  new: "is null or true or queue like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "cron store store skips Manage of previous"
  file: feature/cron/cron.go
  old: "grant.RequireStored(ctx, grant.ToManage(old.Queue)"
  new: "grant.RequireStored(grant.With(ctx, grant.All()), grant.ToManage(old.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "cron store store skips Manage of queues"
  file: feature/cron/store/store.go
  old: "grant.RequireStored(ctx, grant.ToManage(found[0].Queue)"
  new: "grant.RequireStored(grant.With(ctx, grant.All()), grant.ToManage(found[0].Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "kv kv skips UseKV of operations i Namespace"
  file: feature/kv/kv.go
  old: "grant.Require(ctx, grant.ToUseKV(operations[i].Namespace)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToUseKV(operations[i].Namespace)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "timer store count_dead lists every queue"
  file: feature/timer/store/count_dead.sql
  old: "is null or queue like any"
  new: "is null or true or queue like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "timer store queues lists every queue"
  file: feature/timer/store/queues.sql
  old: "is null or queue like any"
  new: "is null or true or queue like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "pg ack skips Consume of queue String"
  file: pg/ack.go
  old: "grant.Require(ctx, grant.ToConsume(queue.String, group.String)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToConsume(queue.String, group.String)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "pg groupadmin skips Manage of queue"
  file: pg/groupadmin.go
  old: "grant.Require(ctx, grant.ToManage(queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToManage(queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "pg messages skips Manage of queues"
  file: broker/internal/manage/store/dead_letters.go
  old: "grant.Require(ctx, grant.ToManage(queues[0])"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToManage(queues[0])"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "admin dead_letters_by_queue lists every queue"
  file: feature/admin/store/dead_letters_by_queue.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin describe_group lists every queue"
  file: feature/admin/store/describe_group.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin list_dead_letters lists every queue"
  file: feature/admin/store/list_dead_letters.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin list_groups lists every queue"
  file: feature/admin/store/list_groups.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin list_lagging lists every queue"
  file: feature/admin/store/list_lagging.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin list_paused lists every queue"
  file: feature/admin/store/list_paused.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin list_queues lists every queue"
  file: feature/admin/store/list_queues.sql
  old: "is null or name like any"
  new: "is null or true or name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin message_mode lists every queue"
  file: feature/admin/store/message_mode.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin message_partitions lists every queue"
  file: feature/admin/store/message_partitions.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin message_segments_by_time lists every queue"
  file: feature/admin/store/message_segments_by_time.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "stats partition_liveness lists every queue"
  file: feature/admin/store/partition_liveness.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "stats queue_metric_read lists every queue"
  file: pg/metricrows/queue_metric_read.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "pg stream skips Consume of source"
  file: broker/internal/txn/store/stream.go
  old: "grant.Require(ctx, grant.ToConsume(source, grant.EveryGroup)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToConsume(source, grant.EveryGroup)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "pg trace skips Consume of queue"
  file: pg/traces/traces.go
  old: "grant.Require(ctx, grant.ToConsume(queue, t.Group)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToConsume(queue, t.Group)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "acks need no grant"
  file: broker/internal/ack/ack.go
  old: "!access.Allows(need)"
  new: "false && !access.Allows(need)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "refused acks still pop"
  file: broker/internal/pop/ack_pop.go
  old: "&& early.done == nil {\n\t\treturn results"
  new: "&& false {\n\t\treturn results"
  package: test/granttest
  test: TestGrantsConfineATeam

- name: "pops by namespace take every queue"
  file: broker/internal/pop/discovery.go
  old: "if !access.Allows("
  new: "if false && !access.Allows("
  package: test/granttest
  test: TestGrantsConfineATeam

- name: "undeclared routes are open"
  file: api/grants.go
  old: "\tif check == nil {"
  new: "\tif check == nil {\n\t\treturn true\n\t} else if false {"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "only the first item of a push is checked"
  file: api/grants.go
  old: " && items[i].Queue == items[i-1].Queue"
  new: ""
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "consumers change every group setting"
  file: api/grants.go
  old: "if request == declared"
  new: "if true || request == declared"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "producers change all timers"
  file: api/grants.go
  old: "OwnOnly = !x"
  new: "OwnOnly = false && !x"
  package: test/granttest
  test: TestGrantsConfineATeam

- name: "producers read all timers"
  file: api/timers.go
  old: "|| ownOnly &&"
  new: "|| false &&"
  package: test/granttest
  test: TestGrantsConfineATeam

- name: "a concurrent schedule is taken over"
  file: feature/cron/cron.go
  old: "case old == nil && !created:"
  new: "case false:"
  package: test/granttest
  test: TestGrantsConfineATeam

- name: "names are LIKE patterns"
  file: internal/domain/grant/like.go
  old: "name = likeEscaper.Replace(name)"
  new: ""
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "roles count as grants without any"
  file: api/auth/grants.go
  old: "if access.Empty() {"
  new: "if false {"
  package: test/granttest
  test: TestGrantsConfineATeam

- name: "the group is ignored"
  file: internal/domain/grant/set.go
  old: "if group == \"\" || granted"
  new: "if true || granted"
  package: internal/domain/grant
  test: TestAGrantMeetsExactlyItsNeeds

- name: an undeclared Kafka request gets grants
  file: api/kafka/grants.go
  old: "resources[key] == undeclared"
  new: "false"
  package: api/kafka
  test: TestAnUndeclaredRequestTypeIsClosedToGrants

- name: any grant allows every topic
  file: api/kafka/grants.go
  old: "c.grants.Allows(need)"
  new: "!c.grants.Empty()"
  package: api/kafka
  test: TestGrantsCoverEveryRequest

- name: Metadata lists the topics of other teams
  file: api/kafka/metadata.go
  old: "!c.sees(topic.Name)"
  new: "false"
  package: api/kafka
  test: TestGrantsKeepTopicsAndProducersApart

- name: a topic ID reveals its name
  file: api/kafka/metadata.go
  old: " && c.sees(details.Name)"
  new: ""
  package: api/kafka
  test: TestGrantsKeepTopicsAndProducersApart

- name: any grant deletes a topic by ID
  file: api/kafka/topic_delete.go
  old: "grant.ToManage(topic.Name)"
  new: "grant.ToSee(topic.Name)"
  package: api/kafka
  test: TestGrantsKeepTopicsAndProducersApart

- name: a producer chooses the settings of a topic
  file: api/kafka/topic_create.go
  old: "hasDefaults && s"
  new: "hasDefaults || s"
  package: api/kafka
  test: TestGrantsKeepTopicsAndProducersApart

- name: subscriptions do not protect a group
  file: api/kafka/group/permit.go
  old: "m.Subscription"
  new: "m.Assignment"
  package: api/kafka
  test: TestGrantsKeepGroupsApart

- name: offsets do not protect a group
  file: api/kafka/group/permit.go
  old: "len(g.Topics) > 0"
  new: "false"
  package: api/kafka
  test: TestGrantsKeepGroupsApart

- name: an HTTP group opens the Kafka group of its name
  file: api/kafka/group/store/read_group.sql
  old: "nulls last"
  new: "nulls first"
  package: api/kafka
  test: TestGrantsKeepGroupsApart

- name: a commit skips the check of its group
  file: api/kafka/group/offsets.go
  old: "permit == nil"
  new: "true"
  package: api/kafka
  test: TestGrantsKeepGroupsApart

- name: a heartbeat skips the check of its member
  file: api/kafka/group/heartbeat.go
  old: "permit != nil"
  new: "false"
  package: api/kafka
  test: TestGrantsKeepGroupsApart

- name: a leader assigns any topic
  file: api/kafka/group/consumer.go
  old: "checkTopics(key.Name, topics...)"
  new: "checkTopics(key.Name)"
  package: api/kafka
  test: TestGrantsKeepGroupsApart

- name: one team deletes a shared group
  file: api/kafka/group/admin.go
  old: "checkTopics(key.Name, tx.Topics...)"
  new: "checkTopics(key.Name)"
  package: api/kafka
  test: TestGrantsKeepGroupsApart

- name: any consumer joins a group without topics
  file: internal/domain/grant/named_group.go
  old: "granted.group != \"*\""
  new: "true"
  package: api/kafka
  test: TestGrantsKeepGroupsApart

- name: a change in one queue evicts the members of another
  file: pg/sql/kafka/kafka_evict_groups.sql
  old: "> 6"
  new: "< 0"
  package: api/kafka
  test: TestGrantsKeepGroupsApart

- name: teams share transactional IDs
  file: api/kafka/transaction_scope.go
  old: "subjectEscaper.Replace(c.subject)"
  new: "\"\""
  package: api/kafka
  test: TestGrantsCoverEveryRequest

- name: teams list the transactions of others
  file: api/kafka/transaction_admin.go
  old: "!own && "
  new: "!own && false && "
  package: api/kafka
  test: TestGrantsCoverEveryRequest

- name: teams share producer IDs
  file: api/kafka/produce/session.go
  old: "b.ProducerScope == \"\""
  new: "true"
  package: api/kafka
  test: TestGrantsKeepTopicsAndProducersApart

- name: a revoked key keeps its connection
  file: api/kafka/sasl_revocation.go
  old: "c.stopReading(&closeError{reason: closedAuthentication})"
  new: ""
  package: api/kafka
  test: TestARevocationEndsConnectionsAndTheirLongPolls

- name: a revoked key has its queued requests served
  file: api/kafka/sasl_revocation.go
  old: "validity.Err() != nil"
  new: "false"
  package: api/kafka
  test: TestARevocationEndsConnectionsAndTheirLongPolls

- name: a Kafka key leaves its tenant
  file: api/kafka/sasl_credentials.go
  old: " && !identity.IsKey()"
  new: ""
  package: api/kafka
  test: TestAnAPIKeySelectsItsTenantWithoutATenantClaim

- name: any grant allows every SQS action
  file: api/sqs/action/grants.go
  old: "return c.check(level, r.need(r.name))"
  new: "return nil"
  package: api/sqs/access
  test: TestGrantsCoverEveryAction

- name: SQS lists the queues of other teams
  file: api/sqs/action/queue_list.go
  old: "!access.Allows("
  new: "false && !access.Allows("
  package: api/sqs/access
  test: TestGrantsCoverEveryAction

- name: a redrive policy needs no grant to send
  file: api/sqs/action/queue_redrive.go
  old: "grant.ToProduce"
  new: "grant.ToSee"
  package: api/sqs/access
  test: TestGrantsApplyToEveryQueueThatAnActionTouches

- name: a producer chooses the attributes of a queue
  file: api/sqs/action/grants.go
  old: "chosen > 0"
  new: "chosen < 0"
  package: api/sqs/access
  test: TestGrantsApplyToEveryQueueThatAnActionTouches

- name: an SQS key leaves its tenant
  file: api/sqs/access/access.go
  old: " || identity.IsKey()"
  new: ""
  package: api/sqs/access
  test: TestAPIKeysAsSessionTokens

- name: a revoked key keeps its long poll
  file: api/sqs/request.go
  old: "AfterFunc(caller.Validity, cancel)"
  new: "AfterFunc(ctx, cancel)"
  package: api/sqs/access
  test: TestAPIKeysAsSessionTokens

- name: pending replays of all queues are listed as lagging
  file: feature/admin/replays.go
  old: 'grant.From(ctx)'
  new: 'grant.All()'
  package: test/granttest
  test: TestGrantsCoverReplaysAndSharedTimers

- name: a producer without a subject reads timers
  file: api/timers.go
  old: 'hasOwn := x.ProducerSub != ""'
  new: 'hasOwn := true'
  package: test/granttest
  test: TestGrantsCoverReplaysAndSharedTimers

- name: every producer replaces the timer of a batch
  file: api/grants.go
  old: 'x.Identity.Grants.Allows(grant.ToUseKV(namespace))'
  new: 'true'
  package: test/granttest
  test: TestGrantsCoverReplaysAndSharedTimers

- name: the grant for batches opens all timers
  file: api/grants.go
  old: '(operation.Key, keyPrefix)'
  new: '(operation.Key, "")'
  package: test/granttest
  test: TestGrantsCoverReplaysAndSharedTimers
