- name: a handle of any length is parsed
  file: clients/typescript/src/handle/name.ts
  old: " || text.length > MAX_TEXT_LENGTH"
  new: ""
  package: clients/typescript
  test: "test/handle.test.js::a malformed or oversized handle is refused"

- name: a delayed job is named by its ID
  file: clients/typescript/src/handle/name.ts
  old: " && !message.isDelayed"
  new: ""
  package: clients/typescript
  test: "test/handle.test.js::a handle has the ID only if that finds the job"

- name: a spooled job is named by its ID
  file: clients/typescript/src/handle/name.ts
  old: "!spooled && "
  new: ""
  package: clients/typescript
  test: "test/handle.test.js::a handle has the ID only if that finds the job"

- name: a spooled job is looked for without limit
  file: clients/typescript/src/handle/handle.ts
  old: " || performance.now() >= deadline"
  new: ""
  package: clients/typescript
  test: "test/handle.test.js::only a spooled job is looked for again, for 30 s"

- name: a wait for a missing job never ends
  file: clients/typescript/src/handle/api.ts
  old: "this.name.spooled === true && "
  new: ""
  package: clients/typescript
  test: "test/handle.test.js::only a spooled job is looked for again, for 30 s"

- name: an old broker is taken for a missing group
  file: clients/typescript/src/handle/api.ts
  old: " || error.message.includes(OLD_BROKER_TEXT)"
  new: ""
  package: clients/typescript
  test: "test/handle.test.js::an old broker ends a wait"

- name: long polls are not limited
  file: clients/typescript/src/handle/polls.ts
  old: "MAX_LONG_POLLS = 64"
  new: "MAX_LONG_POLLS = 1e9"
  package: clients/typescript
  test: "test/handle.test.js::waits use a bounded number of connections"

- name: short polls are not limited
  file: clients/typescript/src/handle/polls.ts
  old: "MAX_SHORT_POLLS = 16"
  new: "MAX_SHORT_POLLS = 1e9"
  package: clients/typescript
  test: "test/handle.test.js::waits use a bounded number of connections"

- name: a report of any size is accepted
  file: clients/typescript/src/worker/reports.ts
  old: "bytes > MAX_BYTES[kind]"
  new: "false"
  package: clients/typescript
  test: "test/reports.test.js::a report that a broker would refuse throws in its handler"

- name: a report leaves no levels for its request
  file: clients/typescript/src/worker/reports.ts
  old: "value, REQUEST_LEVELS"
  new: "value"
  package: clients/typescript
  test: "test/reports.test.js::a report that a broker would refuse throws in its handler"

- name: an ack request holds any number of results
  file: clients/typescript/src/worker/acks.ts
  old: " + resultLength(ack)"
  new: ""
  package: clients/typescript
  test: "test/reports.test.js::results count toward the size of an ack request and of the backlog"

- name: unconfirmed results do not stop pops
  file: clients/typescript/src/worker/acks.ts
  old: " || this.#resultBacklog >= MAX_RESULT_BACKLOG"
  new: ""
  package: clients/typescript
  test: "test/reports.test.js::results count toward the size of an ack request and of the backlog"

- name: a renewal holds any number of reports
  file: clients/typescript/src/worker/progress.ts
  old: "reports.length === MAX_REPORTS || "
  new: ""
  package: clients/typescript
  test: "test/reports.test.js::a renewal's progress is bounded, and jobs take turns"

- name: a renewal holds any number of bytes
  file: clients/typescript/src/worker/progress.ts
  old: " || bytes >= MAX_BYTES"
  new: ""
  package: clients/typescript
  test: "test/reports.test.js::a renewal's progress is bounded, and jobs take turns"

- name: a renewal confirms newer progress
  file: clients/typescript/src/worker/progress.ts
  old: "this.#reports.get(placeKey(report)) === report"
  new: "true"
  package: clients/typescript
  test: "test/reports.test.js::progress that is reported during a renewal is kept"

- name: every report causes a renewal
  file: clients/typescript/src/worker/lease.ts
  old: "Math.max(now, this.#sentAt + PROGRESS_INTERVAL_MS)"
  new: "now"
  package: clients/typescript
  test: "test/reports.test.js::the latest progress goes with one renewal each 500 ms"

- name: refused progress fails every renewal
  file: clients/typescript/src/worker/lease.ts
  old: "this.#isFailing ? [] : "
  new: ""
  package: clients/typescript
  test: "test/reports.test.js::progress that is refused does not cost the lease"

- name: a cancelled job starts
  file: clients/typescript/src/worker/runner.ts
  old: "(run.lease.isCancelled(message)) {\n        this.handBack"
  new: "(false) {\n        this.handBack"
  package: clients/typescript
  test: "test/job-control.test.js::a cancelled job does not start"

- name: a cancelled handler counts as failed
  file: clients/typescript/src/worker/runner.ts
  old: "this.#reject(run, CANCELLED)"
  new: "this.#reject(run, this.#outcomeOfFailure(message, call, ending))"
  package: clients/typescript
  test: "test/job-control.test.js::a cancelled handler of a pool is aborted, and keeps its lease until it ends"

- name: the thread cannot read a list of cancelled jobs
  file: clients/typescript/src/embedded.ts
  old: "128 * 1024"
  new: "4096"
  package: clients/typescript
  test: "test/held-loop.test.js::the thread carries progress and the cancellation of many jobs"

- name: a run continues after a dead letter in a transaction
  file: clients/typescript/src/worker/runner.ts
  old: "isDeadLetter ? run.messages.length : 1"
  new: "1"
  package: clients/typescript
  test: "test/job-control.test.js::counts finished and failed jobs once"

- name: a repeated job counts twice
  file: clients/typescript/src/batch.ts
  old: "true, { ttlMs, required: true }"
  new: "true, { ttlMs }"
  package: clients/typescript
  test: "test/job-control.test.js::only acks a repeated job, and a job after the timeout"

- name: a marker expires before its counter
  file: clients/typescript/src/batch.ts
  old: "remainingMs + DAY_MS"
  new: "DAY_MS"
  package: clients/typescript
  test: "test/job-control.test.js::only acks a repeated job, and a job after the timeout"

- name: a job after the timeout sends another follow-up
  file: clients/typescript/src/batch.ts
  old: "{ min: 0, max: 0 }"
  new: "{ max: 0 }"
  package: clients/typescript
  test: "test/job-control.test.js::only acks a repeated job, and a job after the timeout"

- name: the timer fires when the counter expires
  file: clients/typescript/src/batch.ts
  old: "ttlMs + TIMER_MARGIN_MS"
  new: "ttlMs"
  package: clients/typescript
  test: "test/job-control.test.js::only acks a repeated job, and a job after the timeout"

- name: a batch starts twice
  file: clients/typescript/src/batch.ts
  old: "total, { ttlMs, required: true }"
  new: "total, { ttlMs }"
  package: clients/typescript
  test: "test/job-control.test.js::without jobs ends at once"
