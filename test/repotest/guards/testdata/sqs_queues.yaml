- name: a list shows another tenant's queues
  file: internal/frontend/sqs/action/store/list_queues.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/frontend/sqs/action
  test: TestListQueuesShowsTheTenantsValidNames

- name: a list shows names that SQS forbids
  file: internal/frontend/sqs/action/store/list_queues.sql
  old: "q.name ~ '^[A-Za-z0-9_-]+([.]fifo)?$' and "
  new: ""
  package: internal/frontend/sqs/action
  test: TestListQueuesShowsTheTenantsValidNames

- name: a list shows names that are too long
  file: internal/frontend/sqs/action/store/list_queues.sql
  old: " and length(q.name) <= 80"
  new: ""
  package: internal/frontend/sqs/action
  test: TestListQueuesShowsTheTenantsValidNames

- name: a page repeats the last name
  file: internal/frontend/sqs/action/store/list_queues.sql
  old: "q.name > $4"
  new: "q.name >= $4"
  package: internal/frontend/sqs/action
  test: TestListQueuesPages

- name: a page has no upper limit
  file: internal/frontend/sqs/action/queue_list.go
  old: " || *page.MaxResults > maxListedQueues"
  new: ""
  package: internal/frontend/sqs/action
  test: TestListQueuesPages

- name: every queue is a dead-letter source
  file: internal/frontend/sqs/action/queue_list.go
  old: "listing.DeadLetterQueue = q.Name()"
  new: "_ = q"
  package: internal/frontend/sqs/action
  test: TestListDeadLetterSourceQueues

- name: a late creation overwrites the queue
  file: broker/sqs_admin.go
  old: "if !created {"
  new: "if false {"
  package: internal/frontend/sqs/action
  test: TestRacingCreationsAgree

- name: a change creates the queue
  file: broker/sqs_admin.go
  old: "if created {"
  new: "if false {"
  package: internal/frontend/sqs/action
  test: TestQueueActionsFindOnlyTheTenantsLiveQueues

- name: creation ignores the queue quota
  file: broker/sqs_admin.go
  old: "{Queues: 1, Groups: 1}"
  new: "{Groups: 1}"
  package: internal/frontend/sqs/action
  test: TestCreateQueueObeysTenantQuotas

- name: creation ignores the group quota
  file: broker/sqs_admin.go
  old: "{Queues: 1, Groups: 1}"
  new: "{Queues: 1}"
  package: internal/frontend/sqs/action
  test: TestCreateQueueObeysTenantQuotas

- name: registration ignores the group quota
  file: broker/sqs_admin.go
  old: "if !found {"
  new: "if !found && false {"
  package: internal/frontend/sqs/action
  test: TestCreateQueueObeysTenantQuotas

- name: the group starts at the newest message
  file: broker/sqs_admin.go
  old: "pg.StartAll"
  new: "pg.StartNew"
  package: internal/frontend/sqs/action
  test: TestCreateQueueLeavesAnExistingQueueAsItIs

- name: peers are not told of a change
  file: broker/sqs_admin.go
  old: "b.hints.Invalidate(key.tenant, key.name, row.Version)"
  new: ""
  package: internal/frontend/sqs/action
  test: TestQueueChangesReachPeers

- name: a purge empties a newer queue
  file: broker/sqs_admin.go
  old: "QueueID: q.ID(), "
  new: ""
  package: broker
  test: TestSQSPurgeSparesANewerQueue

- name: a purge leaves the delays
  file: internal/frontend/sqs/action/queue_admin.go
  old: "s.Timers.CancelHeld(ctx, q.SQSQueue)"
  new: "ctx.Err()"
  package: internal/frontend/sqs/action
  test: TestPurgeQueueEmptiesOnlyTheSQSGroup

- name: a purge leaves the group without its mode
  file: broker/sqs_admin.go
  old: "b.RegisterSQSGroup(ctx, q, mode)"
  new: "ctx.Err()"
  package: internal/frontend/sqs/action
  test: TestPurgeQueueRegistersTheGroup

- name: queue actions trust the cache
  file: internal/frontend/sqs/action/queue_admin.go
  old: "return s.readQueue(ctx, caller, name)"
  new: "return s.cachedQueue(ctx, caller, name)"
  package: internal/frontend/sqs/action
  test: TestQueueActionsFindOnlyTheTenantsLiveQueues

- name: creation accepts other attributes for an existing queue
  file: internal/frontend/sqs/action/queue_admin.go
  old: "show(current) != show(wanted)"
  new: "show(current) != show(wanted) && false"
  package: internal/frontend/sqs/action
  test: TestCreateQueueLeavesAnExistingQueueAsItIs

- name: a new queue inherits compaction
  file: internal/frontend/sqs/action/queue_config.go
  old: "\"compaction\": nil,"
  new: ""
  package: internal/frontend/sqs/action
  test: TestNewQueuesFollowTheMapping

- name: an attribute has no upper limit
  file: internal/frontend/sqs/action/queue_attributes.go
  old: " || n > high"
  new: ""
  package: internal/frontend/sqs/action
  test: TestQueueAttributesHaveTheRangesOfSQS

- name: encryption is accepted without a key
  file: internal/frontend/sqs/action/queue_attributes.go
  old: "!c.service.Env.Keys.CanSeal()"
  new: "false"
  package: internal/frontend/sqs/action
  test: TestQueueAttributesHaveTheRangesOfSQS

- name: a retention period also removes completed messages
  file: internal/frontend/sqs/action/queue_attributes.go
  old: "c.changed[\"completedRetentionSeconds\"] = nil"
  new: ""
  package: internal/frontend/sqs/action
  test: TestQueueAttributesOfAnHTTPQueue

- name: unknown settings are lost
  file: internal/frontend/sqs/action/settings.go
  old: "known[name] == nil && merged[name] == nil"
  new: "known[name] == nil && false"
  package: internal/frontend/sqs/action
  test: TestSQSSettingsSurviveOtherWriters

- name: a queue is its own dead-letter queue
  file: internal/frontend/sqs/action/queue_redrive.go
  old: "case target == c.name:"
  new: "case false:"
  package: internal/frontend/sqs/action
  test: TestRedrivePolicyAttribute

- name: a dead-letter queue has another type
  file: internal/frontend/sqs/action/queue_redrive.go
  old: "case isFIFO(target) != isFIFO(c.name):"
  new: "case false:"
  package: internal/frontend/sqs/action
  test: TestRedrivePolicyAttribute

- name: the allow policy is ignored
  file: internal/frontend/sqs/action/queue_redrive.go
  old: "!target.settings.allowsSource(c.name)"
  new: "target == nil"
  package: internal/frontend/sqs/action
  test: TestRedriveAllowPolicyAttribute

- name: tags accumulate without limit
  file: internal/frontend/sqs/action/queue_tags.go
  old: "len(c.settings.Tags) > maxTags"
  new: "false"
  package: internal/frontend/sqs/action
  test: TestQueueTags

- name: tags hold any character
  file: internal/frontend/sqs/action/queue_tags.go
  old: "!allowedText(key) || !allowedText(value)"
  new: "false"
  package: internal/frontend/sqs/action
  test: TestQueueTags

- name: counts include other queues
  file: pg/sql/sqs/count_sqs_messages.sql
  old: "where p.queue_id = $1::bigint"
  new: ""
  package: internal/frontend/sqs/action
  test: TestCountsFollowEachMessage

- name: an expired lease counts as leased
  file: pg/sql/sqs/count_sqs_messages.sql
  old: "o.due_at is null or o.due_at <= now()"
  new: "o.due_at is null"
  package: internal/frontend/sqs/action
  test: TestCountsFollowEachMessage

- name: counts include what retention has removed
  file: pg/sql/sqs/count_sqs_messages.sql
  old: "c.leased_to + 1, f.live_offset, 0)"
  new: "c.leased_to + 1, 0)"
  package: internal/frontend/sqs/action
  test: TestCountsFollowEachMessage

- name: an explicit timer is counted as a delayed message
  file: pg/sql/sqs/count_sqs_messages.sql
  old: "and t.timer_key = $8::text || t.message_id::text"
  new: ""
  package: internal/frontend/sqs/action
  test: TestCountsIncludeOnlyHeldTimers

- name: another tenant's timer is counted
  file: pg/sql/sqs/count_sqs_messages.sql
  old: "t.tenant = $6::uuid"
  new: "$6::uuid is not null"
  package: internal/frontend/sqs/action
  test: TestCountsIncludeOnlyHeldTimers

- name: writing back the retention period shortens it
  file: internal/frontend/sqs/action/queue_attributes.go
  old: "n == high && get(c) > high"
  new: "false"
  package: internal/frontend/sqs/action
  test: TestWritingBackWhatWasReadChangesNoOption

- name: an ARN has any length
  file: internal/frontend/sqs/action/queue_redrive.go
  old: "len(arn) <= maxARNBytes && "
  new: ""
  package: internal/frontend/sqs/action
  test: TestRedrivePolicyKeepsItsARN
