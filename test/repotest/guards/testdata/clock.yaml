- name: a repair ends a lease that began after the step
  file: internal/feature/clock/store/cursors.sql
  old: "where stamp > clock_timestamp() + interval '2 seconds' and lease_expires_at > stamp and lease is not null\n      and"
  new: "where lease_expires_at > stamp and lease is not null\n      and"
  package: internal/feature/clock
  test: TestRepairsEndAWaitOnlyAfterItsDuration
- name: a repair fires a timer for a named time
  file: internal/feature/clock/store/timers.sql
  old: "where stamp > clock_timestamp() + interval '2 seconds' and deliver_at > stamp and due_at = deliver_at and updated_at > clock_timestamp()\n      and $1::timestamptz + (deliver_at - stamp) <= now()"
  new: "where stamp is null or $1::timestamptz + (deliver_at - stamp) <= now()"
  package: internal/feature/clock
  test: TestRepairsEndAWaitOnlyAfterItsDuration
- name: brokers keep the open messages from before a repair
  file: internal/feature/clock/store/open_message_groups.sql
  old: "generation = generation + 1"
  new: "generation = generation"
  package: internal/feature/clock
  test: TestRepairsEndAWaitOnlyAfterItsDuration
- name: a repair shortens the retry delay of a replay
  file: internal/feature/clock/store/replays.sql
  old: " and $1::timestamptz + (due_at - stamp) <= now())"
  new: ")"
  package: internal/feature/clock
  test: TestRepairsEndAWaitOnlyAfterItsDuration
- name: a repair trusts stamps beside an earlier release
  file: internal/feature/clock/store/earlier_release.sql
  old: "b.system_knows < $1"
  new: "b.system_knows < -$1::int"
  package: internal/feature/clock
  test: TestRepairsEndAWaitOnlyAfterItsDuration
- name: a step is found again and again
  file: internal/feature/clock/store/record_heartbeats.sql
  old: "set seen_at = least(seen_at, clock_timestamp())"
  new: "set seen_at = seen_at"
  package: internal/feature/clock
  test: TestAStepThatNoLeaderSawIsFoundOnce
- name: a slow response counts as a step
  file: internal/feature/clock/step.go
  old: "case shown > longest+margin:"
  new: "case shown > shortest+margin:"
  package: internal/feature/clock
  test: TestASlowResponseIsNoStep
- name: deletions go on after a step forward
  file: internal/feature/clock/monitor.go
  old: "if holdsDeletions(r.Step, r.Now) || m.doubts(r) {"
  new: "if m.doubts(r) {"
  package: internal/feature/clock
  test: TestAGuardedJobWaitsAfterAStepForward
- name: a batch commits its deletions after a step forward
  file: pg/leader_fence.go
  old: "pgx.TxOptions{CommitQuery: commitQuery(ctx)}"
  new: "pgx.TxOptions{}"
  package: internal/feature/clock
  test: TestAStepForwardDuringABatchDeletesNothing
- name: deletions are held for more than an hour
  file: internal/feature/clock/step.go
  old: "< min(step.Ahead, maxHold)"
  new: "< step.Ahead"
  package: internal/feature/clock
  test: TestDeletionsAreHeldUntilTheClockIsCorrected
- name: a later message is released with an earlier one
  file: broker/internal/holdback/holdback.go
  old: "if offset < p.delayedEnd(delay) {"
  new: "if p.delayedEnd(delay) > 0 {"
  package: broker/internal/holdback
  test: TestEachMessageWaitsForTheWholeDelay
- name: unused notes are kept for ever
  file: broker/internal/holdback/holdback.go
  old: "return now.After(p.keepUntil)"
  new: "return false"
  package: broker/internal/holdback
  test: TestAnAppendRestartsTheQuietTime
- name: a time of day fires twice
  file: internal/feature/cron/rewind.go
  old: "if fixed && last.Sub(now) < maxRepeat ||"
  new: "if fixed && false ||"
  package: internal/feature/cron
  test: TestRewind
- name: an outbox row for a named time is released
  file: internal/storage/usertable/store/end_waits_outbox.sql
  old: "\"created_at\" - interval '1 minute' and"
  new: "'-infinity' and"
  package: internal/storage/usertable/store
  test: TestAnOutboxIsReleasedAfterAStepBack
- name: the inbox rows of another source are released
  file: internal/storage/usertable/store/end_waits_inbox.sql
  old: "m.\"source\" = $2"
  new: "$2::text is not null"
  package: internal/storage/usertable/store
  test: TestAnInboxIsReleasedAfterAStepBack
- name: an inbox claim is shortened
  file: internal/storage/usertable/store/end_waits_inbox.sql
  old: " where ends <= now() limit"
  new: " limit"
  package: internal/storage/usertable/store
  test: TestAnInboxIsReleasedAfterAStepBack
- name: a purge follows the pushes to a partition from the future
  file: pg/sql/retention/empty_queue_page.sql
  old: "p.id <> all (coalesce($5::bigint[], '{}'))"
  new: "coalesce($5::bigint[], '{}') is not null"
  package: pg
  test: TestAPurgeOfMessagesFromTheFutureEndsWhilePushesGoOn
- name: a repair ends a lease that began during it
  file: internal/feature/clock/store/cursors.sql
  old: "from waggle.cursor\nwhere stamp > clock_timestamp() + interval '2 seconds'"
  new: "from waggle.cursor\nwhere stamp > now()"
  package: internal/feature/clock
  test: TestRepairsLeaveWaitsThatBeginMeanwhile
