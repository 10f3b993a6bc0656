# Idle TypeScript and Python workers stop within a second, and strand no message.
- name: a TypeScript worker waits for a hung pop
  file: clients/typescript/src/worker/scheduler.ts
  old: "POP_GRACE_MS = 800"
  new: "POP_GRACE_MS = 8000"
  package: clients/typescript
  test: "test/worker-stop.test.js::of an idle worker does not wait for a hung pop"
- name: a TypeScript worker cancels arriving messages
  file: clients/typescript/src/worker/scheduler.ts
  old: "this.#isReceiving = true;"
  new: ""
  package: clients/typescript
  test: "test/worker-stop.test.js::hands back messages that arrive slowly"
- name: a stopping TypeScript worker begins another poll
  file: clients/typescript/src/transport.ts
  old: "request.lastAttempt?.throwIfAborted();"
  new: ""
  package: clients/typescript
  test: "test/worker-stop.test.js::polls no other broker"
- name: a Python worker waits for a hung pop
  file: clients/python/src/waggle/_worker/engine.py
  old: "_POP_GRACE = 0.75"
  new: "_POP_GRACE = 8.0"
  package: clients/python
  test: "tests/test_worker_stop.py::test_an_idle_worker_does_not_wait_for_a_hung_poll"
- name: a Python worker cancels arriving messages
  file: clients/python/src/waggle/_worker/engine.py
  old: " and not self._popping.progress.has_content"
  new: ""
  package: clients/python
  test: "tests/test_worker_stop.py::test_a_stop_hands_back_messages_that_arrive_slowly"
- name: a stopping Python worker begins another poll
  file: clients/python/src/waggle/_worker/engine.py
  old: "progress.is_last_attempt = True"
  new: "progress.is_last_attempt = False"
  package: clients/python
  test: "tests/test_worker_stop.py::test_a_stopping_worker_polls_no_other_broker"
