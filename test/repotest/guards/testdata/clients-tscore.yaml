# The TypeScript client's transport, JSON, producer and transactions.
- name: a write is resent after an unknown outcome
  file: clients/typescript/src/transport.ts
  old: " || (repeated && !request.repeatable)"
  new: ""
  package: clients/typescript
  test: "test/transport.test.js::an unrepeatable request is not resent after an unknown outcome"

- name: a broken connection counts as never connected
  file: clients/typescript/src/failure.ts
  old: "if (neverConnected(cause)) {"
  new: "if (true) {"
  package: clients/typescript
  test: "test/transport.test.js::an unrepeatable request is not resent after an unknown outcome"

- name: a refused connection counts as maybe sent
  file: clients/typescript/src/failure.ts
  old: "if (neverConnected(cause)) {"
  new: "if (false) {"
  package: clients/typescript
  test: "test/transport.test.js::any request fails over from a broker that refuses connections"

- name: a server error counts as not applied
  file: clients/typescript/src/refusal.ts
  old: "!wasNotStarted(status, refusal)"
  new: "false"
  package: clients/typescript
  test: "test/transport.test.js::an unrepeatable request is not resent after an unknown outcome"

- name: a refusal hides an earlier lost response
  file: clients/typescript/src/transport.ts
  old: "repeated ? withUnknownOutcome(error) : error"
  new: "error"
  package: clients/typescript
  test: "test/transport.test.js::a refusal after a lost response has an unknown outcome"

- name: a failed broker is tried first again
  file: clients/typescript/src/brokers.ts
  old: "a.down - b.down || "
  new: ""
  package: clients/typescript
  test: "test/transport.test.js::a failed broker is passed over"

- name: the affinity is ignored
  file: clients/typescript/src/brokers.ts
  old: " || b.weight - a.weight"
  new: ""
  package: clients/typescript
  test: "test/transport.test.js::an affinity selects the same broker in any order of URLs"

- name: the timeout ends with the headers
  file: clients/typescript/src/transport.ts
  old: "body = await readBody(response);"
  new: "stopWatching(); body = await readBody(response);"
  package: clients/typescript
  test: "test/transport.test.js::the timeout covers reading the body"

- name: a frozen broker is waited for
  file: clients/typescript/src/transport.ts
  old: "if (!(await this.#isAlive(broker))) {"
  new: "if (false) {"
  package: clients/typescript
  test: "test/transport.test.js::a frozen broker is given up before the timeout"

- name: a slow broker is given up
  file: clients/typescript/src/transport.ts
  old: "if (!(await this.#isAlive(broker))) {"
  new: "if (true) {"
  package: clients/typescript
  test: "test/transport.test.js::a slow broker that passes liveness checks is waited for"

- name: a response has no size limit
  file: clients/typescript/src/transport.ts
  old: "256 << 20"
  new: "Infinity"
  package: clients/typescript
  test: "test/transport.test.js::an endless response is cut off"

- name: redirects are followed
  file: clients/typescript/src/transport.ts
  old: "redirect: \"manual\""
  new: "redirect: \"follow\""
  package: clients/typescript
  test: "test/transport.test.js::redirects are not followed"

- name: the tenant is not sent
  file: clients/typescript/src/transport.ts
  old: "headers[\"x-queen-tenant\"] = this.#tenant;"
  new: ""
  package: clients/typescript
  test: "test/transport.test.js::a request has the path prefix, the tenant and the URL's credentials"

- name: an echoed token reaches the error
  file: clients/typescript/src/transport.ts
  old: "token || broker.basicCredentials"
  new: "\"\""
  package: clients/typescript
  test: "test/transport.test.js::errors show no token, password, payload or control character"

- name: dot segments reach another route
  file: clients/typescript/src/transport.ts
  old: " || name === \"..\""
  new: ""
  package: clients/typescript
  test: "test/transport.test.js::a name stays one path segment or is refused"

- name: token refreshes are not shared
  file: clients/typescript/src/token.ts
  old: "this.#refreshing ??="
  new: "this.#refreshing ="
  package: clients/typescript
  test: "test/transport.test.js::concurrent requests share one token refresh"

- name: token refreshes have no rate limit
  file: clients/typescript/src/token.ts
  old: "await sleep(waitMs);"
  new: ""
  package: clients/typescript
  test: "test/transport.test.js::token refreshes are rate-limited"

- name: the token function has no timeout
  file: clients/typescript/src/token.ts
  old: "refresh()), timeout.signal)"
  new: "refresh()), undefined)"
  package: clients/typescript
  test: "test/transport.test.js::a token function that hangs fails the request"

- name: Retry-After has no limit
  file: clients/typescript/src/refusal.ts
  old: "MAX_RETRY_AFTER_MS = 60_000"
  new: "MAX_RETRY_AFTER_MS = Infinity"
  package: clients/typescript
  test: "test/transport.test.js::a long Retry-After ends the request and is reported, up to a minute"

- name: a proxy's refusal is permanent
  file: clients/typescript/src/refusal.ts
  old: "!isFromBroker(status, refusal, context.method)"
  new: "false"
  package: clients/typescript
  test: "test/transport.test.js::a broker's refusals are permanent and a proxy's are temporary"

- name: large integers are rounded
  file: clients/typescript/src/json.ts
  old: "return !Number.isSafeInteger(Number(token));"
  new: "return false;"
  package: clients/typescript
  test: "test/json.test.js::integers beyond the safe range become bigints, and nothing else does"

- name: integers have no length limit
  file: clients/typescript/src/json.ts
  old: ".length > MAX_DIGITS"
  new: ".length > Infinity"
  package: clients/typescript
  test: "test/json.test.js::parsing survives any depth and refuses huge integers"

- name: unsafe numbers are sent
  file: clients/typescript/src/json.ts
  old: "size > Number.MAX_SAFE_INTEGER"
  new: "false"
  package: clients/typescript
  test: "test/json.test.js::values that JSON would change are refused"

- name: a Map becomes an empty object
  file: clients/typescript/src/json.ts
  old: "type !== \"[object Object]\""
  new: "false"
  package: clients/typescript
  test: "test/json.test.js::values that JSON would change are refused"

- name: payloads have no depth limit
  file: clients/typescript/src/json.ts
  old: "depth >= MAX_DEPTH"
  new: "false"
  package: clients/typescript
  test: "test/json.test.js::encoding stops at 512 levels"

- name: two requests of one queue are in flight
  file: clients/typescript/src/producer.ts
  old: "if (!this.#flushing) {"
  new: "if (true) {"
  package: clients/typescript
  test: "test/producer.test.js::one request is in flight, and later sends form the next"

- name: each queue handle has its own producer
  file: clients/typescript/src/client.ts
  old: "producers.set(queue, producer);"
  new: ""
  package: clients/typescript
  test: "test/producer.test.js::one request is in flight, and later sends form the next"

- name: a request has no size limit
  file: clients/typescript/src/push.ts
  old: " && bytes < BATCH_BYTES"
  new: ""
  package: clients/typescript
  test: "test/producer.test.js::a large sendMany is split into requests of about 1 MiB"

- name: a permanent error fails the whole batch
  file: clients/typescript/src/producer.ts
  old: "sends.length === 1 ||"
  new: "true ||"
  package: clients/typescript
  test: "test/producer.test.js::a permanent error fails only its own send"

- name: halving a batch changes the order
  file: clients/typescript/src/producer.ts
  old: "const middle = "
  new: "sends.reverse(); const middle = "
  package: clients/typescript
  test: "test/producer.test.js::a permanent error fails only its own send"

- name: a transaction ID does not select the partition
  file: clients/typescript/src/message.ts
  old: "partition === undefined && options.transactionId"
  new: "false"
  package: clients/typescript
  test: "test/producer.test.js::a transaction ID selects the same partition as in Go"

- name: unknown options are ignored
  file: clients/typescript/src/check.ts
  old: "!known.includes(name)"
  new: "false"
  package: clients/typescript
  test: "test/producer.test.js::bad arguments are refused before anything is sent"

- name: a failed item counts as stored
  file: clients/typescript/src/producer.ts
  old: "item.status !== \"failed\""
  new: "true"
  package: clients/typescript
  test: "test/producer.test.js::only failed items are retried, ahead of later sends"

- name: a partly stored send looks unsent
  file: clients/typescript/src/producer.ts
  old: "this.mayBeStored = true;"
  new: ""
  package: clients/typescript
  test: "test/producer.test.js::a partly stored sendMany reports an unknown outcome"

- name: an unknown item status counts as stored
  file: clients/typescript/src/push.ts
  old: "STATUSES.includes(item.status)"
  new: "true"
  package: clients/typescript
  test: "test/producer.test.js::a proxy's responses are never taken for a confirmation"

- name: a send ignores Retry-After
  file: clients/typescript/src/producer.ts
  old: "error.retryAfterMs ?? 0"
  new: "0"
  package: clients/typescript
  test: "test/producer.test.js::a send waits for Retry-After"

- name: a send has no deadline
  file: clients/typescript/src/producer.ts
  old: "send.fail(this.#timeoutError())"
  new: "{}"
  package: clients/typescript
  test: "test/producer.test.js::a send fails at its deadline"

- name: waiting sends have no byte limit
  file: clients/typescript/src/producer.ts
  old: "send.bytes > maxPendingBytes"
  new: "send.bytes > Infinity"
  package: clients/typescript
  test: "test/producer.test.js::waiting sends are bounded in bytes"

- name: an aborted send in flight looks unsent
  file: clients/typescript/src/producer.ts
  old: "send.inFlight = true;"
  new: ""
  package: clients/typescript
  test: "test/producer.test.js::an aborted send is withdrawn unless it is in flight"

- name: delayed messages hold up the others
  file: clients/typescript/src/client.ts
  old: "messages[0]?.isDelayed ?"
  new: "false ?"
  package: clients/typescript
  test: "test/producer.test.js::failing delayed messages do not hold up the others"

- name: an old broker gets a delayed message
  file: clients/typescript/src/push.ts
  old: "=> message.isDelayed"
  new: "=> !message"
  package: clients/typescript
  test: "test/producer.test.js::an old broker stores no binary or delayed message"

- name: a finalized database is trusted for ever
  file: clients/typescript/src/support.ts
  old: "FINALIZED_FOR_MS = 1000"
  new: "FINALIZED_FOR_MS = Infinity"
  package: clients/typescript
  test: "test/producer.test.js::a rollback to old brokers is noticed"

- name: an ignored delay is not reported
  file: clients/typescript/src/producer.ts
  old: "message.isDelayed && !result?.timerKey"
  new: "false"
  package: clients/typescript
  test: "test/producer.test.js::an ignored delay is reported"

- name: a push does not name the spooling broker
  file: clients/typescript/src/push.ts
  old: "{ \"waggle-if-broker\": origin.process }"
  new: "{}"
  package: clients/typescript
  test: "test/producer.test.js::spooled messages are resent first when their broker is gone"

- name: spooled messages are not resent
  file: clients/typescript/src/push.ts
  old: "spooled.copies?.push(message);"
  new: ""
  package: clients/typescript
  test: "test/producer.test.js::spooled messages are resent first when their broker is gone"

- name: a push leaves an old spooling broker
  file: clients/typescript/src/push.ts
  old: "onlyPreferred: origin?.process === null"
  new: "onlyPreferred: false"
  package: clients/typescript
  test: "test/producer.test.js::spooled messages are resent first when an old broker is gone"

- name: copies have no byte limit
  file: clients/typescript/src/push.ts
  old: "spooled.bytes > MAX_COPY_BYTES"
  new: "false"
  package: clients/typescript
  test: "test/producer.test.js::copies beyond 64 MiB are dropped, and the lost order is reported once"

- name: copies never expire
  file: clients/typescript/src/push.ts
  old: "setTimeout(dropCopies,"
  new: "setTimeout(() => {},"
  package: clients/typescript
  test: "test/producer.test.js::copies are dropped after ten idle minutes"

- name: close drops waiting sends
  file: clients/typescript/src/client.ts
  old: "producer.drain()"
  new: "producer"
  package: clients/typescript
  test: "test/producer.test.js::close waits for earlier sends and refuses later calls"

- name: idle producers are kept
  file: clients/typescript/src/producer.ts
  old: "this.#onIdle();"
  new: ""
  package: clients/typescript
  test: "test/producer.test.js::an idle client frees its producers and lets the process exit"

- name: a transaction's ack names no lease
  file: clients/typescript/src/transaction.ts
  old: "status, transactionId, partitionId, leaseId,"
  new: "status, transactionId, partitionId,"
  package: clients/typescript
  test: "test/transaction.test.js::an ack under another lease rolls the transaction back"

- name: a job without a lease is acknowledged
  file: clients/typescript/src/transaction.ts
  old: "!job?.leaseId || "
  new: ""
  package: clients/typescript
  test: "test/transaction.test.js::an ack under another lease rolls the transaction back"

- name: a commit does not settle its jobs
  file: clients/typescript/src/transaction.ts
  old: "settle(job, status);"
  new: ""
  package: clients/typescript
  test: "test/transaction.test.js::a transaction commits sends, an ack, key-value operations and timers"

- name: a transaction commits twice
  file: clients/typescript/src/transaction.ts
  old: " || this.#state === \"committed\""
  new: ""
  package: clients/typescript
  test: "test/transaction.test.js::a transaction commits once"

- name: a transaction is retried
  file: clients/typescript/src/transaction.ts
  old: "repeatable: false"
  new: "repeatable: true"
  package: clients/typescript
  test: "test/transaction.test.js::no write is retried after a lost response"

- name: a key-value write is retried
  file: clients/typescript/src/kv.ts
  old: "{ signal }, false)"
  new: "{ signal }, true)"
  package: clients/typescript
  test: "test/transaction.test.js::no write is retried after a lost response"

- name: a timer write is retried
  file: clients/typescript/src/timers.ts
  old: "repeatable: false"
  new: "repeatable: true"
  package: clients/typescript
  test: "test/transaction.test.js::no write is retried after a lost response"

- name: a schedule's run is retried
  file: clients/typescript/src/schedules.ts
  old: "repeatable: false"
  new: "repeatable: true"
  package: clients/typescript
  test: "test/transaction.test.js::no write is retried after a lost response"

- name: an old broker gets a binary transaction
  file: clients/typescript/src/transaction.ts
  old: "if (this.#needsFinalized) {"
  new: "if (false) {"
  package: clients/typescript
  test: "test/transaction.test.js::an old broker gets no binary or delayed write"

- name: a put ignores its version
  file: clients/typescript/src/kv.ts
  old: "conditions = { expect: options.ifVersion,"
  new: "conditions = {"
  package: clients/typescript
  test: "test/kv.test.js::conditional writes check the version"

- name: every send counts as part of a burst
  file: clients/typescript/src/producer.ts
  old: "this.#inBurst = false;"
  new: "this.#inBurst = true;"
  package: clients/typescript
  test: "test/producer.test.js::waiting sends are bounded in bytes"
