# The rules of the Python worker.
- name: more handlers run than concurrency allows
  file: clients/python/src/waggle/_worker/slots.py
  old: " and self.running < self._options.concurrency"
  new: ""
  package: clients/python
  test: "tests/test_pool.py::test_a_queue_keeps_its_limit_while_slots_are_free"
- name: a job waits for a slot indefinitely
  file: clients/python/src/waggle/_worker/slots.py
  old: "self.waiting_since() + _MAX_WAIT"
  new: "self.waiting_since() + 3600"
  package: clients/python
  test: "tests/test_worker.py::test_concurrency_is_a_limit_and_waiting_jobs_are_handed_back"
- name: pops ignore max_bytes
  file: clients/python/src/waggle/_worker/engine.py
  old: "return state.held_bytes < options.max_bytes"
  new: "return True"
  package: clients/python
  test: "tests/test_worker.py::test_the_worker_stops_popping_at_max_bytes"
- name: one huge job stops all slots
  file: clients/python/src/waggle/_worker/lease.py
  old: "min(run.charge + message.size, options.max_bytes // 2)"
  new: "run.charge + message.size"
  package: clients/python
  test: "tests/test_worker.py::test_one_stalled_job_above_max_bytes_stops_no_others"
- name: the jobs of a key run concurrently
  file: clients/python/src/waggle/_worker/lease.py
  old: "elif options.delivery == \"key\" and message.order_key is not None:"
  new: "elif False:"
  package: clients/python
  test: "tests/test_worker.py::test_order_holds_across_failures[key]"
- name: a binary key has no order
  file: clients/python/src/waggle/_worker/compact.py
  old: "order_key=key or wire_key"
  new: "order_key=key or None"
  package: clients/python
  test: "tests/test_worker.py::test_a_binary_or_empty_key_stays_in_order[binary]"
- name: a partition's completion is sent apart from the next failure
  file: clients/python/src/waggle/_worker/acks.py
  old: "if self._options.delivery == \"partition\" and run.messages:"
  new: "if False:"
  package: clients/python
  test: "tests/test_worker.py::test_partition_delivery_counts_failures_for_each_job[False]"
- name: a key moves on after a refused ack
  file: clients/python/src/waggle/_worker/acks.py
  old: "pending.run.refused = True"
  new: "pass"
  package: clients/python
  test: "tests/test_worker.py::test_a_key_does_not_move_on_after_a_refused_ack"
- name: a key moves on after an ack without effect
  file: clients/python/src/waggle/_worker/api.py
  old: "elif result.get(\"noop\") and"
  new: "elif False and"
  package: clients/python
  test: "tests/test_worker.py::test_a_key_does_not_move_on_after_a_refused_ack"
- name: acks travel with a long poll
  file: clients/python/src/waggle/_worker/engine.py
  old: "if acks and pop is not None and pop.wait:"
  new: "if False:"
  package: clients/python
  test: "tests/test_worker.py::test_acks_never_travel_with_a_long_poll"
- name: two ack requests are in flight
  file: clients/python/src/waggle/_worker/acks.py
  old: "self.in_flight = True"
  new: "pass"
  package: clients/python
  test: "tests/test_worker.py::test_one_ack_request_is_in_flight_and_pops_wait_for_it"
- name: unsent acks grow without limit
  file: clients/python/src/waggle/_worker/engine.py
  old: " or len(self._acks.pending) >= _MAX_UNSENT_ACKS"
  new: ""
  package: clients/python
  test: "tests/test_worker.py::test_one_ack_request_is_in_flight_and_pops_wait_for_it"
- name: an ack request has any number of acks
  file: clients/python/src/waggle/_worker/acks.py
  old: " and len(taken) < MAX_ACKS_PER_REQUEST"
  new: ""
  package: clients/python
  test: "tests/test_worker.py::test_an_ack_request_is_bounded"
- name: an ack request has any amount of text
  file: clients/python/src/waggle/_worker/acks.py
  old: " and text < _MAX_TEXT_PER_REQUEST"
  new: ""
  package: clients/python
  test: "tests/test_worker.py::test_an_ack_request_is_bounded"
- name: empty polls are not paced
  file: clients/python/src/waggle/_worker/engine.py
  old: "self._pop_at = sent + _MIN_EMPTY_POLL"
  new: "pass"
  package: clients/python
  test: "tests/test_worker.py::test_pops_that_end_at_once_are_paced[204]"
- name: failed pops are not paced
  file: clients/python/src/waggle/_worker/engine.py
  old: "max(retry_delay(self._pop_failures, longest=5), asked or 0)"
  new: "0"
  package: clients/python
  test: "tests/test_worker.py::test_pops_that_end_at_once_are_paced[503]"
- name: error text is unbounded
  file: clients/python/src/waggle/_worker/outcome.py
  old: "encoded[:_MAX_ERROR_BYTES]"
  new: "encoded"
  package: clients/python
  test: "tests/test_worker.py::test_each_exception_selects_its_ack"
- name: a delay exceeds 24 hours
  file: clients/python/src/waggle/_worker/options.py
  old: "min(max(delay, 0), MAX_DELAY)"
  new: "min(max(delay, 0), 1e9)"
  package: clients/python
  test: "tests/test_worker.py::test_each_exception_selects_its_ack"
- name: a dead letter has the decoder's text
  file: clients/python/src/waggle/_worker/outcome.py
  old: "{type(error).__name__}\"\n        options.log"
  new: "{error}\"\n        options.log"
  package: clients/python
  test: "tests/test_worker.py::test_a_payload_that_does_not_decode_is_dead_lettered_alone"
- name: a plain function completes the jobs of an AsyncWorker
  file: clients/python/src/waggle/_worker/handlers.py
  old: "raise HandlerSetupError(NEEDS_ASYNC)"
  new: "return asyncio.sleep(0)"
  package: clients/python
  test: "tests/test_worker.py::test_a_plain_function_stops_an_async_worker_and_completes_nothing"
- name: a coroutine that never ran completes its job
  file: clients/python/src/waggle/_worker/handlers.py
  old: "raise HandlerSetupError(NEEDS_PLAIN)"
  new: "pass"
  package: clients/python
  test: "tests/test_worker_blocking.py::test_a_handler_whose_body_does_not_run_completes_nothing"
- name: the first pop precedes the filter
  file: clients/python/src/waggle/_worker/group.py
  old: "await _declare_filter(api, options)"
  new: "pass"
  package: clients/python
  test: "tests/test_worker.py::test_a_filter_is_declared_before_the_first_pop_and_restored"
- name: another filter is overwritten
  file: clients/python/src/waggle/_worker/group.py
  old: "if own and not stored:"
  new: "if own:"
  package: clients/python
  test: "tests/test_worker.py::test_a_filter_is_declared_before_the_first_pop_and_restored"
- name: an ignored filter goes unnoticed
  file: clients/python/src/waggle/_worker/api.py
  old: "raise UnsupportedError(f\"the broker has ignored the filter; {_UPGRADE}\")"
  new: "pass"
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_broker_without_filters_is_refused"
- name: a refused renewal is ignored
  file: clients/python/src/waggle/_worker/lease.py
  old: "if not renewed:"
  new: "if False:"
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_refused_renewal_cancels_the_handler"
- name: an unconfirmed lease is trusted for ever
  file: clients/python/src/waggle/_worker/lease.py
  old: "self._trusted_until - time.monotonic(), self._lose"
  new: "3600, self._lose"
  package: clients/python
  test: "tests/test_worker_faults.py::test_an_unconfirmed_renewal_cancels_the_handler"
- name: a job starts after a blocked loop has outlasted its lease
  file: clients/python/src/waggle/_worker/slots.py
  old: "raise _NotStarted"
  new: "pass"
  package: clients/python
  test: "tests/test_worker_faults.py::test_no_job_starts_if_its_lease_is_lost_while_a_handler_holds_the_loop"
- name: a lease is counted from its response
  file: clients/python/src/waggle/_worker/engine.py
  old: "pop, sent, self.slots.cancel_lease"
  new: "pop, time.monotonic(), self.slots.cancel_lease"
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_lease_is_counted_from_its_request"
- name: a key starts while its abandoned handler runs
  file: clients/python/src/waggle/_worker/slots.py
  old: "if busy_for is not None:"
  new: "if False:"
  package: clients/python
  test: "tests/test_worker_faults.py::test_an_abandoned_handler_keeps_its_key"
- name: an abandoned handler frees its slot
  file: clients/python/src/waggle/_worker/slots.py
  old: "self._conclude(call, call.job.cancel_reason)"
  new: "self._conclude(call, call.job.cancel_reason); self._vacate(call.run)"
  package: clients/python
  test: "tests/test_worker_faults.py::test_an_abandoned_handler_keeps_its_slot"
- name: an abandoned thread keeps the process alive
  file: clients/python/src/waggle/_threads.py
  old: "daemon=True"
  new: "daemon=False"
  package: clients/python
  test: "tests/test_worker_blocking.py::test_an_abandoned_thread_does_not_keep_the_process_alive"
- name: jobs start during a stop
  file: clients/python/src/waggle/_worker/slots.py
  old: "return not self.stopping and not run.refused"
  new: "return not run.refused"
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_stop_hands_back_unstarted_jobs_without_an_attempt"
- name: a job that is handed back uses an attempt
  file: clients/python/src/waggle/_worker/acks.py
  old: "if not rejection.is_attempt or "
  new: "if "
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_stop_hands_back_unstarted_jobs_without_an_attempt"
- name: a stop drops the pop in flight
  file: clients/python/src/waggle/_worker/engine.py
  old: "if self._popping is None:"
  new: "if True:"
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_stop_waits_for_the_pop_in_flight"
- name: a job that a stop cancels counts as failed
  file: clients/python/src/waggle/_worker/outcome.py
  old: "if job.cancel_reason is not None and not timed_out:"
  new: "if False:"
  package: clients/python
  test: "tests/test_worker_faults.py::test_the_stop_timeout_cancels_handlers_and_hands_their_jobs_back"
- name: a failed ack is not retried
  file: clients/python/src/waggle/_worker/acks.py
  old: "if failure.temporary and "
  new: "if False and "
  package: clients/python
  test: "tests/test_worker_faults.py::test_an_ack_that_the_broker_could_not_process_is_retried"
- name: an ack is retried beyond its lease
  file: clients/python/src/waggle/_worker/acks.py
  old: " and pending.run.lease.is_held()"
  new: ""
  package: clients/python
  test: "tests/test_worker_faults.py::test_an_ack_is_given_up_with_its_lease"
- name: popError is ignored
  file: clients/python/src/waggle/_worker/api.py
  old: "if pop_error := content.get(\"popError\"):"
  new: "if pop_error := None:"
  package: clients/python
  test: "tests/test_worker_faults.py::test_the_failure_of_a_pop_after_acks_is_raised"
- name: an old broker is not probed
  file: clients/python/src/waggle/_worker/group.py
  old: "await _check_broker(api)"
  new: "True"
  package: clients/python
  test: "tests/test_worker_faults.py::test_an_old_broker_is_refused_before_the_first_pop"
- name: the echo of the mode is not checked
  file: clients/python/src/waggle/_worker/api.py
  old: "if pop.delivery == self._options.delivery:"
  new: "if True:"
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_lease_without_the_echo_is_handed_back"
- name: an old broker's lease is kept
  file: clients/python/src/waggle/_worker/api.py
  old: "await self._hand_back(pop.lease_id, leased)"
  new: "pass"
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_lease_without_the_echo_is_handed_back"
- name: a job is acked again after its transaction
  file: clients/python/src/waggle/_worker/slots.py
  old: "if job._settlement.settled:"
  new: "if False:"
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_job_that_a_transaction_acks_is_not_acked_again"
- name: a commit in flight is taken for a lost lease
  file: clients/python/src/waggle/_worker/slots.py
  old: "if is_committing:"
  new: "if False:"
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_lease_that_a_transaction_ends_is_not_lost"
- name: a committed job is taken for a lost lease
  file: clients/python/src/waggle/_worker/slots.py
  old: " or call.job._settlement.settled"
  new: ""
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_lease_that_a_transaction_ends_is_not_lost"
- name: a forked child ignores SIGTERM
  file: clients/python/src/waggle/_worker/signals.py
  old: "os.register_at_fork(after_in_child=_reset_in_child)"
  new: "pass"
  package: clients/python
  test: "tests/test_worker_blocking.py::test_a_process_that_a_handler_forks_can_be_terminated"
- name: a truncated pop is accepted
  file: clients/python/src/waggle/_worker/compact.py
  old: "if len(pop.messages) != total:"
  new: "if False:"
  package: clients/python
  test: "tests/test_worker_compact.py::test_every_truncation_is_refused"
- name: prefetch is unbounded
  file: clients/python/src/waggle/_worker/pace.py
  old: "min(expected, self._calls)"
  new: "expected"
  package: clients/python
  test: "tests/test_worker_compact.py::test_prefetch_follows_the_handlers_and_is_bounded"
- name: failures of a job that a transaction acks count against the next
  file: clients/python/src/waggle/_transaction.py
  old: "fields[\"sequential\"] = True"
  new: "pass"
  package: clients/python
  test: "tests/test_worker.py::test_partition_delivery_counts_failures_for_each_job[True]"
- name: two transactions ack one job
  file: clients/python/src/waggle/_transaction.py
  old: "if _settlement.is_settled(job):"
  new: "if False:"
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_second_transaction_cannot_ack_a_job"
- name: an outage skips the probe for an old broker
  file: clients/python/src/waggle/_worker/engine.py
  old: "if not self._broker_checked:"
  new: "if False:"
  package: clients/python
  test: "tests/test_worker_faults.py::test_an_old_broker_is_refused_after_an_outage_at_the_start"
- name: a proxy's response renews a lease
  file: clients/python/src/waggle/_worker/api.py
  old: "result[\"leaseId\"] != lease_id or "
  new: ""
  package: clients/python
  test: "tests/test_worker_faults.py::test_an_unconfirmed_renewal_cancels_the_handler"
- name: an empty key has no order
  file: clients/python/src/waggle/_worker/lease.py
  old: "message.order_key is not None"
  new: "message.order_key"
  package: clients/python
  test: "tests/test_worker.py::test_a_binary_or_empty_key_stays_in_order[empty]"
- name: a worker stays with a URL that is not a broker
  file: clients/python/src/waggle/_worker/api.py
  old: "self._transport.pass_over(response.url)\n            raise"
  new: "raise"
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_url_that_is_not_a_broker_is_passed_over"
- name: a request is cancelled while it connects
  file: clients/python/src/waggle/_broker.py
  old: "if not self.connecting:"
  new: "if True:"
  package: clients/python
  test: "tests/test_transport.py::test_a_call_that_ends_while_it_connects_leaves_no_socket_open[True]"
- name: a repeated ack settles another job with its transaction ID
  file: clients/python/src/waggle/_worker/slots.py
  old: " or run.messages[0] is run.deferred"
  new: ""
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_repeated_ack_settles_no_other_job_with_its_transaction_id"
- name: an ack that a transaction overtakes counts as failed
  file: clients/python/src/waggle/_worker/acks.py
  old: "run.transactions += 1"
  new: "pass"
  package: clients/python
  test: "tests/test_worker_faults.py::test_an_ack_that_a_transaction_overtakes_is_no_failure"
