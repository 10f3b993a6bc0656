- name: a retry misses a message that was fired after its window was read
  file: broker/push_lookup.go
  old: head.Offset = g.check.known
  new: head.Offset = -1
  package: internal/feature/timer
  test: TestARetryWaitsForAFiringThatHasNotCommitted

- name: a retry is checked with outdated queue options
  file: broker/push_lookup.go
  old: ' && news.QueueVersion == g.queue.version'
  new: ''
  package: internal/feature/timer
  test: TestDelayedPushesAreDeduplicated

- name: an uncommitted append enters the deduplication window
  file: broker/push_lookup.go
  old: if s.Base < uncommitted {
  new: if true {
  package: internal/feature/timer
  test: TestDelayedPushesAreDeduplicated

- name: a duplicate returns another tenant's message ID
  file: internal/feature/timer/store/message_ids.sql
  old: t.tenant = k.tenant and t.queue = k.queue and t.timer_key = k.timer_key)
  new: t.queue = k.queue and t.timer_key = k.timer_key order by t.message_id limit 1)
  package: internal/feature/timer
  test: TestDelayedPushesAreDeduplicated

- name: a delayed push is accepted while an older broker may lead
  file: internal/feature/timer/push.go
  old: err := s.env.DB.RequireStep(ctx, migration.OpenMessages)
  new: err := s.env.DB.RequireStep(ctx, migration.SourceKeys)
  package: internal/feature/timer
  test: TestADelayedPushNeedsTheStepThatExcludesOlderLeaders

- name: delayed pushes exceed the timer quota
  file: internal/feature/timer/push_request.go
  old: r.added > r.room
  new: 'false'
  package: internal/feature/timer
  test: TestDelayedPushesMeetTheLimitsOfTimers
