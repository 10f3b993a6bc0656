# An idle Go worker stops within a second, and strands no message.
- name: a stop waits for a hung pop
  file: client/internal/winddown/winddown.go
  old: "Grace = 800 * time.Millisecond"
  new: "Grace = time.Hour"
  package: client/worker
  test: TestAnIdleWorkerStopsWithinASecondOfAnyOutage
- name: a poll outlasts the grace period
  file: client/internal/winddown/winddown.go
  old: "Poll = 500 * time.Millisecond"
  new: "Poll = time.Second"
  package: client/worker
  test: TestAStopCancelsNoPollOfAHealthyBroker
- name: a stop cancels arriving messages
  file: client/internal/winddown/winddown.go
  old: " && !p.delivering.Load()"
  new: ""
  package: client/worker
  test: TestAStopHandsBackMessagesThatArriveSlowly
- name: a stopping worker begins another poll
  file: client/call.go
  old: "k.pops && winddown.IsStopping(ctx)"
  new: "false"
  package: client/worker
  test: TestAStoppingWorkerPollsNoOtherBroker
- name: an abandoned claim is committed
  file: client/inbox/inbox.go
  old: "m.scan(tx.QueryRowContext(ctx, w.sql(\"claim\")"
  new: "m.scan(w.db.QueryRowContext(ctx, w.sql(\"claim\")"
  package: client/inbox
  test: TestAStopAbandonsAHungClaimAndStrandsNoRow
