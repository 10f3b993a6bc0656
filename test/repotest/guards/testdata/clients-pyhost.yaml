# The rules of the Python pool, and of the Python client inside an application.
- name: a pool exceeds its concurrency
  file: clients/python/src/waggle/_worker/scheduler.py
  old: "if free <= 0:"
  new: "if False:"
  package: clients/python
  test: "tests/test_pool.py::test_both_limits_hold_and_an_empty_queue_reserves_nothing"
- name: the lowest priority goes first
  file: clients/python/src/waggle/_worker/scheduler.py
  old: "reverse=True"
  new: "reverse=False"
  package: clients/python
  test: "tests/test_pool.py::test_a_higher_priority_goes_first_even_if_it_is_ready_later"
- name: the queue that is ready first takes the slots
  file: clients/python/src/waggle/_worker/scheduler.py
  old: "if not self._starting:"
  new: "if True:"
  package: clients/python
  test: "tests/test_pool.py::test_a_higher_priority_goes_first_even_if_it_is_ready_later"
- name: no slot stays free for a higher priority
  file: clients/python/src/waggle/_worker/scheduler.py
  old: "free -= sum("
  new: "sum("
  package: clients/python
  test: "tests/test_pool.py::test_a_higher_priority_overtakes_the_jobs_that_wait"
- name: weights are ignored
  file: clients/python/src/waggle/_worker/options.py
  old: "self.weight = weight"
  new: "self.weight = 1"
  package: clients/python
  test: "tests/test_pool.py::test_weights_divide_the_starts"
- name: an empty queue reserves slots
  file: clients/python/src/waggle/_worker/engine.py
  old: "return not self._idle and self._can_fetch()"
  new: "return self._can_fetch()"
  package: clients/python
  test: "tests/test_pool.py::test_both_limits_hold_and_an_empty_queue_reserves_nothing"
- name: a weight has no limit
  file: clients/python/src/waggle/_worker/options.py
  old: "1 <= weight <= _MAX_WEIGHT"
  new: "1 <= weight"
  package: clients/python
  test: "tests/test_pool.py::test_an_invalid_queue_is_refused"
- name: a pool takes partition delivery
  file: clients/python/src/waggle/_worker/pools.py
  old: "if added.delivery == \"partition\":"
  new: "if False:"
  package: clients/python
  test: "tests/test_pool.py::test_an_invalid_queue_is_refused"
- name: a pool takes a queue and group twice
  file: clients/python/src/waggle/_worker/pools.py
  old: "other.group == added.group"
  new: "False"
  package: clients/python
  test: "tests/test_pool.py::test_an_invalid_queue_is_refused"
- name: the default back-off overrides the queue's
  file: clients/python/src/waggle/_worker/acks.py
  old: "if rejection.is_default_delay:"
  new: "if False:"
  package: clients/python
  test: "tests/test_worker.py::test_only_the_default_backoff_gives_way_to_the_queues"
- name: an ack waits for a held loop
  file: clients/python/src/waggle/_worker/handlers.py
  old: "        self._finish(invocation, failure)"
  new: "        pass"
  package: clients/python
  test: "tests/test_held_loop.py::test_acks_and_pops_continue_while_the_loop_is_held"
- name: a hung loop keeps its unstarted jobs
  file: clients/python/src/waggle/_worker/slots.py
  old: "call.withdrawn = True"
  new: "pass"
  package: clients/python
  test: "tests/test_held_loop.py::test_a_hung_loop_gives_its_jobs_up_after_the_handler_timeout"
- name: the handler timeout includes the wait for the loop
  file: clients/python/src/waggle/_worker/slots.py
  old: "if remaining > 0:"
  new: "if False:"
  package: clients/python
  test: "tests/test_held_loop.py::test_the_handler_timeout_counts_from_the_handlers_start"
- name: a handler's request waits for a held loop
  file: clients/python/src/waggle/_transport.py
  old: "if self._thread is None:\n            return"
  new: "if True:\n            return"
  package: clients/python
  test: "tests/test_held_loop.py::test_a_commit_proceeds_while_another_handler_holds_the_loop"
- name: an async token function runs on another loop
  file: clients/python/src/waggle/_token.py
  old: "self.home or "
  new: ""
  package: clients/python
  test: "tests/test_held_loop.py::test_handlers_and_an_async_token_function_run_on_the_applications_loop"
- name: a broker is resolved in the default executor
  file: clients/python/src/waggle/_network.py
  old: "network_backend=self"
  new: "network_backend=None"
  package: clients/python
  test: "tests/test_host.py::test_nothing_waits_for_an_executor"
- name: a database is resolved in an executor
  file: clients/python/src/waggle/_loop.py
  old: "= _EventLoop()"
  new: "= asyncio.SelectorEventLoop()"
  package: clients/python
  test: "tests/test_host.py::test_nothing_waits_for_an_executor"
- name: each lookup takes a thread
  file: clients/python/src/waggle/_network.py
  old: "if lookup is None:"
  new: "if True:"
  package: clients/python
  test: "tests/test_host.py::test_a_hung_name_server_costs_one_thread"
- name: only the first address is tried
  file: clients/python/src/waggle/_network.py
  old: "if not attempts and not untried:"
  new: "if True:"
  package: clients/python
  test: "tests/test_host.py::test_each_address_of_a_name_is_tried"
- name: a send needs a new thread
  file: clients/python/src/waggle/_promise.py
  old: "        promise.fulfill(function)"
  new: "        raise"
  package: clients/python
  test: "tests/test_host.py::test_the_first_send_may_happen_while_python_exits[without threads]"
- name: a worker's thread outlives its client
  file: clients/python/src/waggle/_transport.py
  old: "await self._thread.aclose()"
  new: "pass"
  package: clients/python
  test: "tests/test_host.py::test_a_closed_client_leaves_no_thread_and_no_task"
- name: a worker hides a signal from its host
  file: clients/python/src/waggle/_worker/signals.py
  old: "previous(number, frame)"
  new: "pass"
  package: clients/python
  test: "tests/test_host.py::test_a_signal_also_reaches_uvicorn"
- name: an earlier signal handler cuts a stop short
  file: clients/python/src/waggle/_worker/signals.py
  old: "if _is_of_uvicorn(previous):"
  new: "if callable(previous):"
  package: clients/python
  test: "tests/test_host.py::test_an_earlier_signal_handler_cannot_cut_the_stop_short"
- name: an async worker calls backoff on another thread
  file: clients/python/src/waggle/_worker/handlers.py
  old: "is_async = True"
  new: "is_async = False"
  package: clients/python
  test: "tests/test_host.py::test_backoff_runs_on_the_applications_loop_and_in_its_context"
- name: a closed loop keeps its jobs
  file: clients/python/src/waggle/_worker/handlers.py
  old: "if self._loop.is_closed():"
  new: "if False:"
  package: clients/python
  test: "tests/test_host.py::test_a_closed_event_loop_gives_its_jobs_back"
- name: a silent address holds up the next
  file: clients/python/src/waggle/_network.py
  old: "timeout=_HEAD_START"
  new: "timeout=None"
  package: clients/python
  test: "tests/test_host.py::test_a_silent_address_does_not_hold_up_the_next"
- name: two loops use an inbox connection at once
  file: clients/python/src/waggle/_inbox/driver.py
  old: "if connection.lock.locked() and"
  new: "if False and"
  package: clients/python
  test: "tests/test_inbox.py::test_a_row_is_completed_after_the_statement_that_its_handler_left_running"
- name: an abandoned TLS handshake leaks its socket
  file: clients/python/src/waggle/_broker.py
  old: "connection.start_tls.started"
  new: ""
  package: clients/python
  test: "tests/test_host.py::test_an_abandoned_tls_handshake_closes_its_socket"
