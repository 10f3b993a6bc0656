- name: "admin dead_letters skips Inspect of row Queue"
  file: admin/dead_letters.go
  old: "grant.Require(ctx, grant.ToInspect(row.Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToInspect(row.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "admin dead_letters skips Manage of letter Queue"
  file: admin/dead_letters.go
  old: "grant.Require(ctx, grant.ToManage(letter.Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToManage(letter.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "admin messages skips Inspect of row Queue"
  file: admin/messages.go
  old: "grant.Require(ctx, grant.ToInspect(row.Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToInspect(row.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "admin traces skips Inspect of rows Queue"
  file: admin/traces.go
  old: "grant.Require(ctx, grant.ToInspect(rows[0].Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToInspect(rows[0].Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "broker bundle_acks skips Consume of s queue name"
  file: broker/bundle_acks.go
  old: "grant.Require(ctx, grant.ToConsume(s.queue.name, s.group)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToConsume(s.queue.name, s.group)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "broker groupadmin skips Manage of name"
  file: broker/groupadmin.go
  old: "grant.Require(ctx, grant.ToManage(name)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToManage(name)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "broker message_acks skips Consume of queues group Queue name"
  file: broker/message_acks.go
  old: "grant.Require(ctx, grant.ToConsume(queues[group.Queue].name, group.Name)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToConsume(queues[group.Queue].name, group.Name)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "broker replay skips Produce of item Queue"
  file: broker/replay.go
  old: "grant.Require(ctx, grant.ToProduce(item.Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToProduce(item.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "broker replay skips Manage of letter Queue"
  file: broker/replay.go
  old: "grant.Require(ctx, grant.ToManage(letter.Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToManage(letter.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "broker stream skips InspectGroup of owner queue name"
  file: broker/stream.go
  old: "grant.Require(ctx, grant.ToInspectGroup(owner.queue.name, grant.EveryGroup)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToInspectGroup(owner.queue.name, grant.EveryGroup)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "broker stream skips Consume of owner queue name"
  file: broker/stream.go
  old: "grant.Require(ctx, grant.ToConsume(owner.queue.name, grant.EveryGroup)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToConsume(owner.queue.name, grant.EveryGroup)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "cron cron skips Manage of d Message Queue"
  file: internal/feature/cron/cron.go
  old: "grant.Require(ctx, grant.ToManage(d.Message.Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToManage(d.Message.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "cron cron skips Inspect of schedule Queue"
  file: internal/feature/cron/cron.go
  old: "grant.RequireStored(ctx, grant.ToInspect(schedule.Queue)"
  new: "grant.RequireStored(grant.With(ctx, grant.All()), grant.ToInspect(schedule.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "cron cron skips Manage of message Queue"
  file: internal/feature/cron/cron.go
  old: "grant.Require(ctx, grant.ToManage(message.Queue)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToManage(message.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "cron store list lists every queue"
  file: internal/feature/cron/store/list.sql
  old: "is null or queue like any"
  new: "is null or true or queue like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "cron store store skips Manage of previous"
  file: internal/feature/cron/cron.go
  old: "grant.RequireStored(ctx, grant.ToManage(old.Queue)"
  new: "grant.RequireStored(grant.With(ctx, grant.All()), grant.ToManage(old.Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "cron store store skips Manage of queues"
  file: internal/feature/cron/store/store.go
  old: "grant.RequireStored(ctx, grant.ToManage(found[0].Queue)"
  new: "grant.RequireStored(grant.With(ctx, grant.All()), grant.ToManage(found[0].Queue)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "kv kv skips UseKV of operations i Namespace"
  file: internal/feature/kv/kv.go
  old: "grant.Require(ctx, grant.ToUseKV(operations[i].Namespace)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToUseKV(operations[i].Namespace)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "timer store count_dead lists every queue"
  file: internal/feature/timer/store/count_dead.sql
  old: "is null or queue like any"
  new: "is null or true or queue like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "timer store queues lists every queue"
  file: internal/feature/timer/store/queues.sql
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
  file: pg/messages.go
  old: "grant.Require(ctx, grant.ToManage(queues[0])"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToManage(queues[0])"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "admin dead_letters_by_queue lists every queue"
  file: pg/sql/admin/dead_letters_by_queue.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin describe_group lists every queue"
  file: pg/sql/admin/describe_group.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin list_dead_letters lists every queue"
  file: pg/sql/admin/list_dead_letters.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin list_groups lists every queue"
  file: pg/sql/admin/list_groups.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin list_lagging lists every queue"
  file: pg/sql/admin/list_lagging.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin list_paused lists every queue"
  file: pg/sql/admin/list_paused.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin list_queues lists every queue"
  file: pg/sql/admin/list_queues.sql
  old: "is null or name like any"
  new: "is null or true or name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin message_mode lists every queue"
  file: pg/sql/admin/message_mode.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin message_partitions lists every queue"
  file: pg/sql/admin/message_partitions.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "admin message_segments_by_time lists every queue"
  file: pg/sql/admin/message_segments_by_time.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "stats partition_liveness lists every queue"
  file: pg/sql/stats/partition_liveness.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "stats queue_metric_read lists every queue"
  file: pg/sql/stats/queue_metric_read.sql
  old: "is null or q.name like any"
  new: "is null or true or q.name like any"
  package: test/granttest
  test: TestListsShowOnlyWhatIsGranted

- name: "pg stream skips Consume of source"
  file: pg/stream.go
  old: "grant.Require(ctx, grant.ToConsume(source, grant.EveryGroup)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToConsume(source, grant.EveryGroup)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "pg trace skips Consume of queue"
  file: pg/trace.go
  old: "grant.Require(ctx, grant.ToConsume(queue, t.Group)"
  new: "grant.Require(grant.With(ctx, grant.All()), grant.ToConsume(queue, t.Group)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "acks need no grant"
  file: broker/ack.go
  old: "!access.Allows(need)"
  new: "false && !access.Allows(need)"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant

- name: "refused acks still pop"
  file: broker/ack_pop.go
  old: "&& early.done == nil {\n\t\treturn results"
  new: "&& false {\n\t\treturn results"
  package: test/granttest
  test: TestGrantsConfineATeam

- name: "pops by namespace take every queue"
  file: broker/discovery.go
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
  file: internal/feature/cron/cron.go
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

- name: "any number of grants"
  file: internal/domain/grant/grant.go
  old: "len(texts) > MaxGrants"
  new: "false"
  package: internal/domain/grant
  test: TestAnInvalidGrantAllowsNothingAndIsExplained

- name: "any length of a grant"
  file: internal/domain/grant/grant.go
  old: "len(text) > MaxBytes"
  new: "false"
  package: internal/domain/grant
  test: TestAnInvalidGrantAllowsNothingAndIsExplained
