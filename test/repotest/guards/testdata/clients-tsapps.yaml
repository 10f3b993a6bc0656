# The TypeScript client with a held event loop, and its pool and back-off.
- name: the standby thread learns of no lease
  file: clients/typescript/src/worker/standby.ts
  old: "thread?.postMessage(order);"
  new: ""
  package: clients/typescript
  test: "test/held-loop.test.js::keep their lease with"
- name: a hung process keeps its jobs
  file: clients/typescript/src/worker/standby.ts
  old: "handlerTimeoutMs !== undefined"
  new: "false"
  package: clients/typescript
  test: "test/held-loop.test.js::a hung process loses its job"
- name: any number of handlers may hold the loop in a row
  file: clients/typescript/src/worker/standby.ts
  old: "Math.min(handlers, MAX_HANDLERS_IN_A_ROW)"
  new: "handlers"
  package: clients/typescript
  test: "test/held-loop.test.js::each running handler, up to 16"
- name: the standby thread bypasses the client's fetch
  file: clients/typescript/src/worker/standby.ts
  old: "!this.#api.isDirect"
  new: "false"
  package: clients/typescript
  test: "test/held-loop.test.js::the thread does not bypass"
- name: the standby thread resolves names in the thread pool
  file: clients/typescript/src/transport.ts
  old: "broker.resolve();"
  new: ""
  package: clients/typescript
  test: "test/held-loop.test.js::a lease is renewed by host name"
- name: a JWT is used until it expires
  file: clients/typescript/src/transport.ts
  old: "this.#token.refreshIfAging();"
  new: ""
  package: clients/typescript
  test: "test/held-loop.test.js::a worker replaces a JWT"
- name: a worker without a thread keeps its concurrency
  file: clients/typescript/src/worker/slots.ts
  old: "this.throttle.isOn ? 1 : concurrency"
  new: "concurrency"
  package: clients/typescript
  test: "test/held-loop.test.js::without threads, a worker falls back"
- name: the throttle never ends
  file: clients/typescript/src/worker/throttle.ts
  old: "this.#period = undefined;"
  new: ""
  package: clients/typescript
  test: "test/held-loop.test.js::the throttle lasts until"
- name: a held loop times a request out
  file: clients/typescript/src/timeout.ts
  old: "MAX_EXTENSIONS = 8"
  new: "MAX_EXTENSIONS = 0"
  package: clients/typescript
  test: "test/held-loop.test.js::a request does not time out"
- name: a timeout is extended without limit
  file: clients/typescript/src/timeout.ts
  old: "this.#extensions++;"
  new: ""
  package: clients/typescript
  test: "test/held-loop.test.js::a timeout ends even if"
- name: a held inbox handler loses its row
  file: clients/typescript/src/inbox-table.ts
  old: " for key share"
  new: ""
  package: clients/typescript
  test: "test/inbox.test.js::a handler that holds the event loop keeps its row"
- name: a held inbox handler cannot complete its row
  file: clients/typescript/src/inbox-table.ts
  old: ".replace(UNEXPIRED, \"\")"
  new: ""
  package: clients/typescript
  test: "test/inbox.test.js::a handler that holds the event loop keeps its row"
- name: a frozen process keeps its inbox row by default
  file: clients/typescript/src/inbox-table.ts
  old: "locksRows = false"
  new: "locksRows = true"
  package: clients/typescript
  test: "test/inbox.test.js::another worker takes over the row of a frozen process"
- name: a pool reverses priorities
  file: clients/typescript/src/worker/slots.ts
  old: "b - a"
  new: "a - b"
  package: clients/typescript
  test: "test/pool.test.js::a higher priority runs first"
- name: a pool ignores weights
  file: clients/typescript/src/worker/scheduler.ts
  old: "this.weight = weight;"
  new: "this.weight = 1;"
  package: clients/typescript
  test: "test/pool.test.js::weights divide the starts"
- name: a pool starts handlers without a free slot
  file: clients/typescript/src/worker/slots.ts
  old: "free <= 0"
  new: "false"
  package: clients/typescript
  test: "test/pool.test.js::slots wait for what"
- name: an empty queue reserves slots
  file: clients/typescript/src/worker/slots.ts
  old: "peers.filter((source) => source.isBacklogged)"
  new: "peers"
  package: clients/typescript
  test: "test/pool.test.js::an empty queue reserves nothing"
- name: a pool grants without limit
  file: clients/typescript/src/worker/slots.ts
  old: "Math.min(this.#capacity(), MAX_GRANTED)"
  new: "this.#capacity()"
  package: clients/typescript
  test: "test/pool.test.js::grants are bounded"
- name: a pool takes any weight
  file: clients/typescript/src/worker/pool.ts
  old: "1, MAX_WEIGHT"
  new: "1, Infinity"
  package: clients/typescript
  test: "test/pool.test.js::a pool refuses invalid arguments"
- name: a pool serves a queue twice
  file: clients/typescript/src/worker/pool.ts
  old: "!isServed"
  new: "true"
  package: clients/typescript
  test: "test/pool.test.js::a pool refuses invalid arguments"
- name: the default back-off overrides the queue's
  file: clients/typescript/src/worker/runner.ts
  old: ", preferQueueBackoff: true"
  new: ""
  package: clients/typescript
  test: "test/worker-backoff.test.js::only the default back-off yields to the queue's"
