- name: a delayed message is stored for an outdated queue
  file: internal/feature/timer/held.go
  old: "|| !slices.Contains(current, r.queue)"
  new: "|| slices.Contains(current, store.QueueVersion{})"
  package: internal/feature/timer
  test: TestHoldRefuses/an_outdated_version

- name: a delayed message slips in after a deletion
  file: internal/feature/timer/store/lock_queues.sql
  old: " for key share"
  new: ""
  package: internal/feature/timer
  test: TestHoldWaitsForADeletion

- name: delayed messages exceed the quota
  file: internal/feature/timer/held.go
  old: "room < int64(len(pushes))"
  new: "room < 1"
  package: internal/feature/timer
  test: TestHoldRefuses/all_messages_if_one_exceeds_the_quota

- name: delayed messages skip the grant, rate and switch
  file: internal/feature/timer/held.go
  old: "s.admitPushes(ctx, q.Tenant(), len(pushes))"
  new: "ctx.Err()"
  package: internal/feature/timer
  test: TestHoldRefuses

- name: a delayed message is too large to fire
  file: internal/feature/timer/held.go
  old: "len(item.Metadata) > maxHeldBytes"
  new: "len(item.Metadata) < 0"
  package: internal/feature/timer
  test: TestHoldRefuses/a_message_that_could_not_fire

- name: a delayed message of an encrypted queue is stored in clear
  file: internal/feature/timer/held.go
  old: "\tif needsKey {"
  new: "\tif needsKey && false {"
  package: internal/feature/timer
  test: TestHeldMessagesAreEncrypted/or_refused_by_a_broker_without_a_key

- name: a tenant limit refuses a delayed message only when it fires
  file: internal/feature/timer/held.go
  old: "ReservePartitions(ctx, q, partitions)"
  new: "ReservePartitions(ctx, q, nil)"
  package: internal/feature/timer
  test: TestHoldCreatesItsPartitions

- name: an explicit timer is cancelled as a delayed message
  file: pg/sql/catalog/cancel_held_timers.sql
  old: "t.timer_key = $3::text || t.message_id::text"
  new: "$3::text is not null"
  package: internal/feature/timer
  test: TestOnlyAQueuesOwnTimersAreHeld

- name: an explicit timer is dropped as a delayed message
  file: internal/feature/timer/held.go
  old: "t.Key != pg.HeldTimerPrefix(queue)+uuid.UUID(t.MessageID).String()"
  new: "false"
  package: internal/feature/timer
  test: TestOnlyAQueuesOwnTimersAreHeld/a_deletion

- name: a purge does not wait for a firing
  file: pg/sql/catalog/cancel_held_timers.sql
  old: "for update))"
  new: "for update skip locked))"
  package: internal/feature/timer
  test: TestCancelHeld/waits_for_a_firing_that_fails

- name: a purge stops after one batch
  file: pg/held_timers.go
  old: "count < heldBatch"
  new: "count <= heldBatch"
  package: internal/feature/timer
  test: TestCancelHeld/takes_several_transactions_for_many_timers

- name: a purge leaves delayed messages
  file: broker/purge.go
  old: "Name: name}, q.id)"
  new: "Name: name}, 0)"
  package: internal/feature/timer
  test: TestOnlyAQueuesOwnTimersAreHeld/a_purge

- name: a deletion leaves delayed messages
  file: broker/configure.go
  old: "b.cancelHeldTimers(ctx, pg.QueueName{Tenant: tenant, Name: name}, id)"
  new: ""
  package: internal/feature/timer
  test: TestOnlyAQueuesOwnTimersAreHeld/a_deletion

- name: a delayed message recreates its queue
  file: internal/feature/timer/fire.go
  old: "QueueID: queue,"
  new: ""
  package: internal/feature/timer
  test: TestADeletedQueueStaysDeleted

- name: a delayed message reaches a later queue of the same name
  file: broker/append_pinned.go
  old: "(q == nil || q.id != m.QueueID)"
  new: "q == nil"
  package: internal/feature/timer
  test: TestADeletedQueueStaysDeleted/the_name_is_reused_and_the_leader_has_cached_nothing

- name: an outdated cache drops a delayed message
  file: broker/append_pinned.go
  old: "q != nil && q.id == id && "
  new: "q != nil && "
  package: internal/feature/timer
  test: TestHeldMessagesFire/although_the_leader_has_cached_an_earlier_queue
