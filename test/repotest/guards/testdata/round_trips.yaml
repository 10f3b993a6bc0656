- name: a heartbeat skips the version gate
  file: pg/write_batch.go
  old: "d.knows.System, d.knows.Record)\n"
  new: "1<<20, d.knows.Record)\n"
  package: internal/frontend/kafka/group
  test: TestWritesStopAtTheGate

- name: a destination reads another tenant's filter
  file: internal/feature/connector/host/store/read_filters.sql
  old: "q.tenant = i.tenant and "
  new: ""
  package: internal/feature/connector/host
  test: TestDestinationsCheckTheirFiltersInOneStatement

- name: destinations keep the filters of an earlier tick
  file: internal/feature/connector/host/stored_filters.go
  old: "s.tick.Equal(tick)"
  new: "!s.tick.IsZero()"
  package: internal/feature/connector/host
  test: TestDestinationsCheckTheirFiltersInOneStatement

- name: each idle fetch reads for itself when the poll is late
  file: broker/internal/logread/fetch.go
  old: "wait >= f.config.PollInterval"
  new: "false"
  package: broker/internal/logread
  test: TestIdleFetchesShareAPollThatIsLate

- name: a retry misses a timer that fires after its insert
  file: internal/feature/timer/push_request.go
  old: "stored.pending, err = s.findPending(ctx, tx, timers, lookups)"
  new: "stored.pending, _ = s.findPending(ctx, tx, timers, nil); err = finishLookups(tx)"
  package: internal/feature/timer
  test: TestARetryFindsATimerThatFiresAfterItsInsert

- name: due timers that did not fit wait for the next poll
  file: internal/feature/timer/store/due.sql
  old: "where due_at is not null /*except*/\n                   order by due_at offset (select count(*) from batch)"
  new: "where due_at > now() order by due_at"
  package: internal/feature/timer
  test: TestRoundTrips/a_batch_that_leaves_timers_out_is_followed_at_once

- name: a heartbeat postpones the end of another member's session
  file: internal/frontend/kafka/group/store/heartbeat.sql
  old: "min(m.seen_at + m.session_timeout)"
  new: "clock_timestamp() + min(m.session_timeout)"
  package: internal/frontend/kafka/group
  test: TestAHeartbeatTakesOneRoundTrip

- name: a heartbeat postpones the deadline of a sync
  file: internal/frontend/kafka/group/store/heartbeat.sql
  old: " and g.deadline is null"
  new: ""
  package: internal/frontend/kafka/group
  test: TestAHeartbeatPostponesNoCheckThatItCannotDecide

- name: a heartbeat postpones the check of another tenant's group
  file: internal/frontend/kafka/group/store/heartbeat.sql
  old: "g.tenant = q.tenant and "
  new: ""
  package: internal/frontend/kafka/group
  test: TestAHeartbeatPostponesNoCheckThatItCannotDecide
