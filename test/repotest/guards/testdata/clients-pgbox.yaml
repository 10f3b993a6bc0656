# The outbox and the inbox of the TypeScript and Python clients.

- name: TypeScript outbox takes a long key
  file: clients/typescript/src/outbox.ts
  old: "MAX_KEY_BYTES = 1024"
  new: "MAX_KEY_BYTES = 1 << 30"
  package: clients/typescript
  test: "test/outbox.test.js::an outbox refuses undeliverable messages and leaves the transaction usable"

- name: Python outbox takes a long key
  file: clients/python/src/waggle/outbox.py
  old: "MAX_KEY_BYTES = 1024"
  new: "MAX_KEY_BYTES = 1 << 30"
  package: clients/python
  test: "tests/test_outbox.py::test_refusals_leave_the_transaction_usable"

- name: TypeScript outbox takes too many headers
  file: clients/typescript/src/outbox.ts
  old: "MAX_HEADERS = 64"
  new: "MAX_HEADERS = 1 << 30"
  package: clients/typescript
  test: "test/outbox.test.js::an outbox refuses undeliverable messages and leaves the transaction usable"

- name: Python outbox takes too many headers
  file: clients/python/src/waggle/outbox.py
  old: "MAX_HEADERS = 64"
  new: "MAX_HEADERS = 1 << 30"
  package: clients/python
  test: "tests/test_outbox.py::test_refusals_leave_the_transaction_usable"

- name: TypeScript outbox takes large headers
  file: clients/typescript/src/outbox.ts
  old: "MAX_HEADER_BYTES = 16 << 10"
  new: "MAX_HEADER_BYTES = 1 << 30"
  package: clients/typescript
  test: "test/outbox.test.js::an outbox refuses undeliverable messages and leaves the transaction usable"

- name: Python outbox takes large headers
  file: clients/python/src/waggle/outbox.py
  old: "MAX_HEADER_BYTES = 16 << 10"
  new: "MAX_HEADER_BYTES = 1 << 30"
  package: clients/python
  test: "tests/test_outbox.py::test_refusals_leave_the_transaction_usable"

- name: TypeScript outbox takes a large payload
  file: clients/typescript/src/outbox.ts
  old: "MAX_PAYLOAD_BYTES = 16 << 20"
  new: "MAX_PAYLOAD_BYTES = 1 << 30"
  package: clients/typescript
  test: "test/outbox.test.js::an outbox refuses undeliverable messages and leaves the transaction usable"

- name: Python outbox takes a large payload
  file: clients/python/src/waggle/outbox.py
  old: "MAX_PAYLOAD_BYTES = 16 << 20"
  new: "MAX_PAYLOAD_BYTES = 1 << 30"
  package: clients/python
  test: "tests/test_outbox.py::test_refusals_leave_the_transaction_usable"

- name: TypeScript outbox takes a large call
  file: clients/typescript/src/outbox.ts
  old: "MAX_CALL_BYTES = 64 << 20"
  new: "MAX_CALL_BYTES = 1 << 30"
  package: clients/typescript
  test: "test/outbox.test.js::an outbox refuses undeliverable messages and leaves the transaction usable"

- name: Python outbox takes a large call
  file: clients/python/src/waggle/outbox.py
  old: "MAX_CALL_BYTES = 64 << 20"
  new: "MAX_CALL_BYTES = 1 << 30"
  package: clients/python
  test: "tests/test_outbox.py::test_refusals_leave_the_transaction_usable"

- name: TypeScript outbox takes any schema version
  file: clients/typescript/src/outbox.ts
  old: "2 ** 32 - 1"
  new: "2 ** 33"
  package: clients/typescript
  test: "test/outbox.test.js::an outbox refuses undeliverable messages and leaves the transaction usable"

- name: Python outbox takes any schema version
  file: clients/python/src/waggle/outbox.py
  old: "2**32 - 1"
  new: "2**33"
  package: clients/python
  test: "tests/test_outbox.py::test_refusals_leave_the_transaction_usable"

- name: TypeScript outbox sends NUL to PostgreSQL
  file: clients/typescript/src/outbox.ts
  old: " || text.includes(\"\\0\")"
  new: ""
  package: clients/typescript
  test: "test/outbox.test.js::an outbox refuses undeliverable messages and leaves the transaction usable"

- name: Python outbox sends NUL to PostgreSQL
  file: clients/python/src/waggle/outbox.py
  old: "if b\"\\0\" in encoded:"
  new: "if False:"
  package: clients/python
  test: "tests/test_outbox.py::test_refusals_leave_the_transaction_usable"

- name: TypeScript outbox ignores a delay
  file: clients/typescript/src/outbox.ts
  old: "if (unsupported) {"
  new: "if (unsupported?.[0] === \"\") {"
  package: clients/typescript
  test: "test/outbox.test.js::an outbox refuses undeliverable messages and leaves the transaction usable"

- name: TypeScript outbox takes a long queue name
  file: clients/typescript/src/outbox.ts
  old: "MAX_NAME_BYTES = 1024"
  new: "MAX_NAME_BYTES = 9999"
  package: clients/typescript
  test: "test/outbox.test.js::an outbox checks its names and uses its schema"

- name: Python outbox takes a long queue name
  file: clients/python/src/waggle/outbox.py
  old: "MAX_NAME_BYTES = 1024"
  new: "MAX_NAME_BYTES = 9999"
  package: clients/python
  test: "tests/test_outbox.py::test_checks_its_names_and_uses_its_schema"

- name: TypeScript outbox takes any schema
  file: clients/typescript/src/outbox.ts
  old: "!SCHEMA.test(schema)"
  new: "false"
  package: clients/typescript
  test: "test/outbox.test.js::an outbox checks its names and uses its schema"

- name: Python outbox takes any schema
  file: clients/python/src/waggle/outbox.py
  old: "not _SCHEMA.fullmatch(schema)"
  new: "False"
  package: clients/python
  test: "tests/test_outbox.py::test_checks_its_names_and_uses_its_schema"

- name: TypeScript outbox reorders messages
  file: clients/typescript/src/outbox.ts
  old: "order by place"
  new: "order by id"
  package: clients/typescript
  test: "test/outbox.test.js::an outbox delivers what commits, exactly and in order"

- name: Python outbox reorders messages
  file: clients/python/src/waggle/outbox.py
  old: "order by place"
  new: "order by id"
  package: clients/python
  test: "tests/test_outbox.py::test_delivers_what_commits_exactly_and_in_order"

- name: TypeScript outbox takes a pool
  file: clients/typescript/src/outbox-drivers.ts
  old: " && !(\"totalCount\" in tx)"
  new: ""
  package: clients/typescript
  test: "test/outbox.test.js::an outbox refuses a pool and a client outside a transaction"

- name: Python outbox takes a pool
  file: clients/python/src/waggle/_database.py
  old: "_is(tx, \"psycopg\", \"Connection\")"
  new: "True"
  package: clients/python
  test: "tests/test_outbox.py::test_refuses_a_pool"

- name: TypeScript outbox sends outside a transaction
  file: clients/typescript/src/outbox-drivers.ts
  old: "=== \"I\""
  new: "=== \"X\""
  package: clients/typescript
  test: "test/outbox.test.js::an outbox refuses a pool and a client outside a transaction"

- name: Python outbox sends outside a transaction
  file: clients/python/src/waggle/_database.py
  old: "if connection.autocommit and"
  new: "if False and"
  package: clients/python
  test: "tests/test_outbox.py::test_async_outbox_delivers_a_message_at_the_limits"

- name: TypeScript inbox commits without its claim
  file: clients/typescript/src/inbox-claim.ts
  old: "throw new LeaseLostError(\"the claim was lost before the row was completed\");"
  new: ""
  package: clients/typescript
  test: "test/inbox.test.js::the writes of a handler whose claim was taken over do not commit"

- name: Python inbox commits without its claim
  file: clients/python/src/waggle/_inbox/claim.py
  old: "raise LeaseLostError(\"the claim was lost before the row was completed\")"
  new: "pass"
  package: clients/python
  test: "tests/test_inbox.py::test_writes_do_not_commit_after_a_takeover"

- name: TypeScript inbox lets a handler commit
  file: clients/typescript/src/inbox-claim.ts
  old: "cursor with hold"
  new: "cursor"
  package: clients/typescript
  test: "test/inbox.test.js::failures roll back, and end in a retry or a dead row"

- name: Python inbox lets a handler commit
  file: clients/python/src/waggle/_inbox/claim.py
  old: "cursor with hold"
  new: "cursor"
  package: clients/python
  test: "tests/test_inbox.py::test_failures_roll_back_and_end_in_a_retry_or_a_dead_row"

- name: TypeScript inbox runs a row after its last attempt
  file: clients/typescript/src/inbox-claim.ts
  old: "this.#attempt > this.#context.maxAttempts"
  new: "false"
  package: clients/typescript
  test: "test/inbox.test.js::failures roll back, and end in a retry or a dead row"

- name: Python inbox runs a row after its last attempt
  file: clients/python/src/waggle/_inbox/claim.py
  old: "self._attempt > self._settings.max_attempts"
  new: "False"
  package: clients/python
  test: "tests/test_inbox.py::test_failures_roll_back_and_end_in_a_retry_or_a_dead_row"

- name: TypeScript inbox exceeds the attempts
  file: clients/typescript/src/inbox-claim.ts
  old: " || this.#attempt >= maxAttempts"
  new: ""
  package: clients/typescript
  test: "test/inbox.test.js::failures roll back, and end in a retry or a dead row"

- name: Python inbox exceeds the attempts
  file: clients/python/src/waggle/_inbox/claim.py
  old: " or self._attempt >= settings.max_attempts"
  new: ""
  package: clients/python
  test: "tests/test_inbox.py::test_failures_roll_back_and_end_in_a_retry_or_a_dead_row"

- name: TypeScript inbox has no limit on the retry delay
  file: clients/typescript/src/inbox-claim.ts
  old: "= 300_000"
  new: "= 900_000"
  package: clients/typescript
  test: "test/inbox.test.js::the retry delay doubles up to its limit, unless the handler sets it"

- name: Python inbox has no limit on the retry delay
  file: clients/python/src/waggle/_inbox/claim.py
  old: "DELAY = 300"
  new: "DELAY = 900"
  package: clients/python
  test: "tests/test_inbox.py::test_the_retry_delay_doubles_up_to_its_limit"

- name: TypeScript inbox ignores a refused renewal
  file: clients/typescript/src/inbox-claim.ts
  old: "this.#cancel(new LeaseLostError(\"the claim has expired or was taken over\"));"
  new: ""
  package: clients/typescript
  test: "test/inbox.test.js::a lost claim cancels the handler and its statement"

- name: Python inbox ignores a refused renewal
  file: clients/python/src/waggle/_inbox/claim.py
  old: "cancel(LeaseLostError(\"the claim has expired or was taken over\"))"
  new: "pass"
  package: clients/python
  test: "tests/test_inbox.py::test_a_lost_claim_cancels_the_handler_and_its_statement"

- name: TypeScript inbox lets a locked row block renewals
  file: clients/typescript/src/inbox-session.ts
  old: "lock_timeout = 100"
  new: "lock_timeout = 0"
  package: clients/typescript
  test: "test/inbox.test.js::a claim that cannot be renewed cancels the handler"

- name: Python inbox lets a locked row block renewals
  file: clients/python/src/waggle/_inbox/session.py
  old: "lock_timeout = 100"
  new: "lock_timeout = 0"
  package: clients/python
  test: "tests/test_inbox.py::test_a_claim_that_cannot_be_renewed_cancels_the_task"

- name: TypeScript inbox uses the default isolation level
  file: clients/typescript/src/inbox-session.ts
  old: "isolation level read committed"
  new: "isolation level repeatable read"
  package: clients/typescript
  test: "test/inbox.test.js::a claim is renewed on an exhausted pool, also after the renewal connection fails"

- name: Python inbox uses the default isolation level
  file: clients/python/src/waggle/_inbox/session.py
  old: "isolation level read committed"
  new: "isolation level repeatable read"
  package: clients/python
  test: "tests/test_inbox.py::test_a_claim_is_renewed_on_an_exhausted_pool"

- name: TypeScript inbox waits for a frozen database
  file: clients/typescript/src/inbox-session.ts
  old: "}, this.#timeoutMs);"
  new: "}, 60_000);"
  package: clients/typescript
  test: "test/inbox.test.js::a statement without a response times out and closes its connection"

- name: Python inbox waits for a frozen database
  file: clients/python/src/waggle/_inbox/session.py
  old: "call_later(self._timeout,"
  new: "call_later(60,"
  package: clients/python
  test: "tests/test_inbox.py::test_a_statement_without_a_response_times_out"

- name: TypeScript inbox starts on a pool that is too small
  file: clients/typescript/src/inbox-session.ts
  old: "<= workers"
  new: "< workers"
  package: clients/typescript
  test: "test/inbox.test.js::a worker refuses bad options and unusable tables at the start"

- name: Python inbox starts on a pool that is too small
  file: clients/python/src/waggle/_inbox/session.py
  old: "<= workers"
  new: "< workers"
  package: clients/python
  test: "tests/test_inbox.py::test_bad_options_and_unusable_tables_are_refused_at_the_start"

- name: TypeScript inbox starts although all rows are hidden
  file: clients/typescript/src/inbox-table.ts
  old: "=== \"all\""
  new: "=== \"never\""
  package: clients/typescript
  test: "test/inbox.test.js::a worker refuses bad options and unusable tables at the start"

- name: Python inbox starts although all rows are hidden
  file: clients/python/src/waggle/_inbox/table.py
  old: "== \"all\""
  new: "== \"never\""
  package: clients/python
  test: "tests/test_inbox.py::test_bad_options_and_unusable_tables_are_refused_at_the_start"

- name: a failed TypeScript inbox handler keeps its connection
  file: clients/typescript/src/inbox-claim.ts
  old: "after a rollback.\n      this.#session.destroy();"
  new: "after a rollback."
  package: clients/typescript
  test: "test/inbox.test.js::a task that outlives its failed handler cannot write"

- name: a failed Python inbox handler keeps its connection
  file: clients/python/src/waggle/_inbox/claim.py
  old: "self._session.abort()\n            raise failure"
  new: "raise failure"
  package: clients/python
  test: "tests/test_inbox.py::test_a_task_that_outlives_its_failed_handler_cannot_write"

- name: a snoozed row starves a TypeScript inbox
  file: clients/typescript/src/inbox-claim.ts
  old: "?? 0, pollIntervalMs)"
  new: "?? 0, 0 * pollIntervalMs)"
  package: clients/typescript
  test: "test/inbox.test.js::a snooze rolls back, uses no attempt, and lets other rows run"

- name: a snoozed row starves a Python inbox
  file: clients/python/src/waggle/_inbox/claim.py
  old: "max(failure.delay, settings.poll_interval)"
  new: "failure.delay"
  package: clients/python
  test: "tests/test_inbox.py::test_a_snooze_rolls_back_uses_no_attempt_and_lets_other_rows_run"
