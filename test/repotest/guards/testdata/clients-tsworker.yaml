- name: more handlers run than concurrency allows
  file: clients/typescript/src/worker/slots.ts
  old: "source.occupied < source.concurrency"
  new: "true"
  package: clients/typescript
  test: "test/pool.test.js::prefetched jobs stay within their queue's cap"

- name: a key's messages form separate runs
  file: clients/typescript/src/worker/run.ts
  old: "delivery === \"key\" && message.orderingKey !== undefined"
  new: "false"
  package: clients/typescript
  test: "test/worker-faults.test.js::an aborted handler keeps its key in this process until it returns"

- name: a binary key does not order its messages
  file: clients/typescript/src/worker/compact.ts
  old: "wire.key ?? (key.length"
  new: "(key.length"
  package: clients/typescript
  test: "test/worker-parts.test.js::a compact pop decodes to its messages, and no prefix of it decodes"

- name: a key starts while its aborted handler runs
  file: clients/typescript/src/worker/runner.ts
  old: "if (since !== undefined) {"
  new: "if (false) {"
  package: clients/typescript
  test: "test/worker-faults.test.js::an aborted handler keeps its key in this process until it returns"

- name: an abandoned handler frees its slot
  file: clients/typescript/src/worker/runner.ts
  old: "await lastCall?.returned;"
  new: ""
  package: clients/typescript
  test: "test/worker-faults.test.js::an abandoned handler fails its job, and keeps its slot until it returns"

- name: a key moves on after a refused ack
  file: clients/typescript/src/worker/acks.ts
  old: "run.isRefused = true;"
  new: ""
  package: clients/typescript
  test: "test/worker-faults.test.js::a key does not move on after a refused ack"

- name: a key moves on after its job was settled elsewhere
  file: clients/typescript/src/worker/acks.ts
  old: "result.noop === true &&"
  new: "false &&"
  package: clients/typescript
  test: "test/worker-faults.test.js::a key does not move on after its job was settled elsewhere"

- name: two sets of acks are in flight
  file: clients/typescript/src/worker/acks.ts
  old: "this.#unsent.length > 0 && !this.#isSending"
  new: "this.#unsent.length > 0"
  package: clients/typescript
  test: "test/worker-faults.test.js::one set of acks is in flight at a time"

- name: acks are not retried
  file: clients/typescript/src/worker/acks.ts
  old: "failure?.isTemporary && this.#retries"
  new: "false"
  package: clients/typescript
  test: "test/worker-faults.test.js::acks are retried through a proxy's responses and a database outage"

- name: acks are retried after their lease
  file: clients/typescript/src/worker/acks.ts
  old: " && !run.lease.isLost()"
  new: ""
  package: clients/typescript
  test: "test/worker-faults.test.js::acks are given up when their lease ends"

- name: a response with too few results confirms acks
  file: clients/typescript/src/worker/reply.ts
  old: " && reply.results.length === acks"
  new: ""
  package: clients/typescript
  test: "test/worker-faults.test.js::acks are retried through a proxy's responses and a database outage"

- name: an ack request has any number of acks
  file: clients/typescript/src/worker/acks.ts
  old: "count === MAX_ACKS_PER_REQUEST || "
  new: ""
  package: clients/typescript
  test: "test/worker-parts.test.js::an ack request is bounded in count and in text"

- name: an ack request has any amount of text
  file: clients/typescript/src/worker/acks.ts
  old: " || text >= MAX_TEXT_PER_REQUEST"
  new: ""
  package: clients/typescript
  test: "test/worker-parts.test.js::an ack request is bounded in count and in text"

- name: acks travel with a long poll
  file: clients/typescript/src/worker/scheduler.ts
  old: "pop !== undefined && pop.waitMs > 0"
  new: "false"
  package: clients/typescript
  test: "test/worker-faults.test.js::acks never travel with a long poll"

- name: a partition's failure arrives without the completion before it
  file: clients/typescript/src/worker/runner.ts
  old: "=== \"partition\" && run.messages.length > 0"
  new: "=== \"never\""
  package: clients/typescript
  test: "test/worker.test.js::in a partition, failures count for each job alone"

- name: a lease is not renewed
  file: clients/typescript/src/worker/lease.ts
  old: "() => void this.#renew()"
  new: "() => {}"
  package: clients/typescript
  test: "test/worker-faults.test.js::a lease is renewed while its handler runs"

- name: a refused renewal is ignored
  file: clients/typescript/src/worker/lease.ts
  old: "this.#lose(\"the broker refused to renew it\");"
  new: ""
  package: clients/typescript
  test: "test/worker-faults.test.js::a refused renewal aborts the handler"

- name: a proxy's response renews a lease
  file: clients/typescript/src/worker/api.ts
  old: " && body.leaseId === leaseId"
  new: ""
  package: clients/typescript
  test: "test/worker-faults.test.js::a lease that no broker confirms aborts the handler"

- name: a lease expires only by its timer
  file: clients/typescript/src/worker/lease.ts
  old: "performance.now() >= this.#trustedUntil()"
  new: "false"
  package: clients/typescript
  test: "test/worker-parts.test.js::a lease is lost by the clock, before its timer fires"

- name: a lease is trusted from when its response is read
  file: clients/typescript/src/worker/scheduler.ts
  old: "messages.length, sent);"
  new: "messages.length, { ...sent, at: performance.now() });"
  package: clients/typescript
  test: "test/worker-faults.test.js::a pop whose response is read after its lease has ended starts no job"

- name: a job of a lost lease starts
  file: clients/typescript/src/worker/runner.ts
  old: "run.isRefused || run.lease.isLost()"
  new: "run.isRefused"
  package: clients/typescript
  test: "test/worker-faults.test.js::no job of a lease starts after a handler has blocked the event loop beyond it"

- name: a lost lease counts as a failure
  file: clients/typescript/src/worker/runner.ts
  old: "this.#isAborted || run.lease.isLost()"
  new: "this.#isAborted"
  package: clients/typescript
  test: "test/worker-faults.test.js::a refused renewal aborts the handler"

- name: a job that a transaction acked is acked again
  file: clients/typescript/src/worker/runner.ts
  old: "if (isSettled(job)) {"
  new: "if (false) {"
  package: clients/typescript
  test: "test/worker-faults.test.js::delivery is not acked or failed again"

- name: a running commit is taken for a lost lease
  file: clients/typescript/src/worker/call.ts
  old: "if (commit === undefined) {"
  new: "if (true) {"
  package: clients/typescript
  test: "test/worker-faults.test.js::a lease that the job's transaction has ended is not taken for lost"

- name: a run continues after a stop
  file: clients/typescript/src/worker/runner.ts
  old: "this.#shared.stopping.aborted || "
  new: ""
  package: clients/typescript
  test: "test/worker-faults.test.js::a stop finishes the running job, and hands the others back without using an attempt"

- name: a stop cancels the long poll
  file: clients/typescript/src/worker/scheduler.ts
  old: "POLL_MS + RESPONSE_WAIT_MS"
  new: "0"
  package: clients/typescript
  test: "test/worker-faults.test.js::a stop hands back what a long poll brings"

- name: handing back uses an attempt
  file: clients/typescript/src/worker/outcomes.ts
  old: "delayMs: 0, sequential: true"
  new: "delayMs: 0"
  package: clients/typescript
  test: "test/worker-faults.test.js::a stop finishes the running job, and hands the others back without using an attempt"

- name: a stop's abort counts as a failure
  file: clients/typescript/src/worker/runner.ts
  old: "this.#isAborted = true;"
  new: ""
  package: clients/typescript
  test: "test/worker-faults.test.js::a stop aborts slow handlers, hands their jobs back, and abandons those that go on"

- name: the worker pops beyond maxBytes
  file: clients/typescript/src/worker/budget.ts
  old: "this.#held >= this.#limit"
  new: "false"
  package: clients/typescript
  test: "test/worker.test.js::the worker stops popping while it holds maxBytes"

- name: one large message fills the budget
  file: clients/typescript/src/worker/budget.ts
  old: "Math.min(message.size, this.#limit / 2)"
  new: "message.size"
  package: clients/typescript
  test: "test/worker.test.js::one message above maxBytes does not stop the others"

- name: prefetched jobs wait without limit
  file: clients/typescript/src/worker/scheduler.ts
  old: "(isStopping || run.receivedAt <= cutoff)"
  new: "isStopping"
  package: clients/typescript
  test: "test/worker.test.js::prefetched jobs that wait a second are handed back without using an attempt"

- name: a few fast calls cause a large prefetch
  file: clients/typescript/src/worker/pace.ts
  old: "Math.min(expected, this.#calls)"
  new: "expected"
  package: clients/typescript
  test: "test/worker-parts.test.js::the prefetch follows the handlers' speed, and never exceeds the calls observed"

- name: the echo of the mode is not checked
  file: clients/typescript/src/worker/api.ts
  old: "(leased.delivery || \"partition\") === this.#settings.delivery"
  new: "true"
  package: clients/typescript
  test: "test/worker-faults.test.js::partitions that an old broker leased are handed back"

- name: an old broker's lease is kept
  file: clients/typescript/src/worker/api.ts
  old: "await this.#handBack(leased, signal);"
  new: ""
  package: clients/typescript
  test: "test/worker-faults.test.js::partitions that an old broker leased in JSON are handed back"

- name: an outage skips the probe for an old broker
  file: clients/typescript/src/worker/scheduler.ts
  old: "this.#needsProbe = error instanceof UnavailableError;"
  new: "this.#needsProbe = false;"
  package: clients/typescript
  test: "test/worker-faults.test.js::an old broker is refused before the first pop, even after an outage"

- name: popError is ignored
  file: clients/typescript/src/worker/api.ts
  old: "if (reply.popError !== undefined) {"
  new: "if (false) {"
  package: clients/typescript
  test: "test/worker-faults.test.js::a pop that is refused after the acks ends the worker"

- name: the worker pops before it stores its filter
  file: clients/typescript/src/worker/engine.ts
  old: "await declareFilter(api, settings, stopping);"
  new: ""
  package: clients/typescript
  test: "test/worker.test.js::topics and filter are stored before the first pop"

- name: a broker may ignore the filter
  file: clients/typescript/src/worker/api.ts
  old: "(filter !== \"\" && !stored.filter)"
  new: "false"
  package: clients/typescript
  test: "test/worker-faults.test.js::a broker that ignores the filter is refused"

- name: another version's filter is replaced
  file: clients/typescript/src/worker/filter.ts
  old: " && !hasFilter(stored)"
  new: ""
  package: clients/typescript
  test: "test/worker-faults.test.js::a lost filter is restored, and another one is kept"

- name: an error's text has any size
  file: clients/typescript/src/worker/outcomes.ts
  old: "bytes.subarray(0, MAX_TEXT_BYTES)"
  new: "bytes"
  package: clients/typescript
  test: "test/worker.test.js::any thrown value fails its job with a bounded text, even if the back-off and the logger throw"

- name: a delay exceeds the broker's limit
  file: clients/typescript/src/worker/outcomes.ts
  old: "Math.min(Math.max(delayMs, 0), MAX_DELAY_MS)"
  new: "delayMs"
  package: clients/typescript
  test: "test/worker.test.js::RetryAfter, Snooze and DeadLetter choose the outcome"

- name: a pop has any number of messages
  file: clients/typescript/src/worker/compact.ts
  old: "total > MAX_MESSAGES"
  new: "false"
  package: clients/typescript
  test: "test/worker-parts.test.js::a compact pop with missing or too many messages is refused"
- name: failures of a job that a transaction acks count against the next
  file: clients/typescript/src/transaction.ts
  old: "offset === undefined ? true : undefined"
  new: "undefined"
  package: clients/typescript
  test: "test/worker.test.js::in a partition, failures count for each job alone if transactions ack them"
- name: a pop ignores Retry-After
  file: clients/typescript/src/worker/scheduler.ts
  old: "? error.retryAfterMs :"
  new: "? 0 :"
  package: clients/typescript
  test: "test/worker-faults.test.js::a failed pop waits for its Retry-After"
- name: an empty key has no order
  file: clients/typescript/src/worker/compact.ts
  old: "orderingKey?.toString(\"latin1\")"
  new: "orderingKey?.toString(\"latin1\") || undefined"
  package: clients/typescript
  test: "test/worker.test.js::an empty key stays in order"
- name: a repeated ack settles another job with its transaction ID
  file: clients/typescript/src/worker/runner.ts
  old: " || message === run.deferred"
  new: ""
  package: clients/typescript
  test: "test/worker-faults.test.js::a repeated ack settles no other job with its transaction ID"
