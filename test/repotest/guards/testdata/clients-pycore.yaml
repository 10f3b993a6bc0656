# Guards of the Python client: transport, JSON, producer, transactions and the blocking form.
- name: a write with an unknown outcome is repeated
  file: clients/python/src/waggle/_transport.py
  old: "if unknown and not route.repeatable:"
  new: "if False:"
  package: clients/python
  test: "tests/test_transport.py::test_a_write_with_an_unknown_outcome_is_not_repeated"
- name: a sent request counts as never sent
  file: clients/python/src/waggle/_broker.py
  old: "self.sent = True"
  new: "pass"
  package: clients/python
  test: "tests/test_transport.py::test_a_write_with_an_unknown_outcome_is_not_repeated"
- name: a refusal hides an earlier lost response
  file: clients/python/src/waggle/_transport.py
  old: "refusal.outcome_unknown |= unknown"
  new: "pass"
  package: clients/python
  test: "tests/test_transport.py::test_a_refusal_after_a_lost_response_has_an_unknown_outcome"
- name: a failed broker stays first
  file: clients/python/src/waggle/_transport.py
  old: "broker.down_until > now,"
  new: "False,"
  package: clients/python
  test: "tests/test_transport.py::test_a_failed_broker_is_passed_over"
- name: the tenant header is not sent
  file: clients/python/src/waggle/_transport.py
  old: "if tenant is not None:"
  new: "if False:"
  package: clients/python
  test: "tests/test_transport.py::test_a_request_has_the_prefix_tenant_and_token_and_is_not_logged"
- name: a token may contain line breaks
  file: clients/python/src/waggle/_token.py
  old: " or not _HEADER_TEXT.fullmatch(value.strip())"
  new: ""
  package: clients/python
  test: "tests/test_transport.py::test_header_values_cannot_add_headers"
- name: an error quotes the token
  file: clients/python/src/waggle/_transport.py
  old: "if len(secret) >= 8 else"
  new: "if False else"
  package: clients/python
  test: "tests/test_transport.py::test_errors_have_no_credentials"
- name: a response has no size limit
  file: clients/python/src/waggle/_broker.py
  old: "if size > MAX_RESPONSE_BYTES:"
  new: "if False:"
  package: clients/python
  test: "tests/test_transport.py::test_the_response_size_is_limited"
- name: a stalled response has no time limit
  file: clients/python/src/waggle/_broker.py
  old: "if remaining <= 0:"
  new: "if False:"
  package: clients/python
  test: "tests/test_transport.py::test_the_timeout_covers_the_body"
- name: a frozen broker is waited for
  file: clients/python/src/waggle/_broker.py
  old: "if watch and not"
  new: "if False and not"
  package: clients/python
  test: "tests/test_transport.py::test_a_frozen_broker_is_left_before_the_timeout"
- name: the application's requests are not limited
  file: clients/python/src/waggle/_broker.py
  old: "if exchange.limited else"
  new: "if False else"
  package: clients/python
  test: "tests/test_transport.py::test_busy_connections_do_not_delay_a_workers_requests"
- name: a worker's requests wait for the application's
  file: clients/python/src/waggle/_broker.py
  old: "if exchange.limited else"
  new: "if True else"
  package: clients/python
  test: "tests/test_transport.py::test_busy_connections_do_not_delay_a_workers_requests"
- name: a proxy's refusal is permanent
  file: clients/python/src/waggle/_transport.py
  old: "if message_route and not"
  new: "if False and not"
  package: clients/python
  test: "tests/test_transport.py::test_refusals_of_brokers_and_proxies_differ"
- name: a long Retry-After is not capped
  file: clients/python/src/waggle/_transport.py
  old: "min(wait, _MAX_RETRY_AFTER)"
  new: "wait"
  package: clients/python
  test: "tests/test_transport.py::test_retry_after_is_respected"
- name: token refreshes are not shared
  file: clients/python/src/waggle/_token.py
  old: "if self.refresh is None or self.refresh.done or self.refresh.loop.is_closed():"
  new: "if True:"
  package: clients/python
  test: "tests/test_transport.py::test_concurrent_requests_share_a_refresh"
- name: token refreshes are not rate-limited
  file: clients/python/src/waggle/_token.py
  old: "time.monotonic() + REFRESH_INTERVAL"
  new: "0.0"
  package: clients/python
  test: "tests/test_transport.py::test_refreshes_are_rate_limited"
- name: a blocking token function runs on the loop
  file: clients/python/src/waggle/_token.py
  old: "if inspect.iscoroutinefunction(function):"
  new: "if True:"
  package: clients/python
  test: "tests/test_transport.py::test_a_blocking_token_function_does_not_stall_the_loop"
- name: dot segments are removed from paths
  file: clients/python/src/waggle/_transport.py
  old: "if name in (\".\", \"..\") else"
  new: "if False else"
  package: clients/python
  test: "tests/test_features.py::test_timers_by_any_key"
- name: JSON has no depth limit
  file: clients/python/src/waggle/_json.py
  old: "MAX_DEPTH = 512"
  new: "MAX_DEPTH = 600"
  package: clients/python
  test: "tests/test_json.py::test_depth_is_limited"
- name: JSON keys become strings
  file: clients/python/src/waggle/_json.py
  old: "if not isinstance(key, str):"
  new: "if False:"
  package: clients/python
  test: "tests/test_json.py::test_what_json_cannot_hold_is_refused"
- name: NaN is sent
  file: clients/python/src/waggle/_json.py
  old: "allow_nan=False"
  new: "allow_nan=True"
  package: clients/python
  test: "tests/test_json.py::test_what_json_cannot_hold_is_refused"
- name: a naive datetime is accepted
  file: clients/python/src/waggle/_duration.py
  old: " or value.utcoffset() is None"
  new: ""
  package: clients/python
  test: "tests/test_json.py::test_times_need_a_zone"
- name: two requests of one queue are in flight
  file: clients/python/src/waggle/_producer.py
  old: "if lane is None or lane.task.done():"
  new: "if True:"
  package: clients/python
  test: "tests/test_producer.py::test_one_request_is_in_flight_and_the_next_is_shared"
- name: idle lanes are kept
  file: clients/python/src/waggle/_producer.py
  old: "del self._lanes[key]"
  new: "pass"
  package: clients/python
  test: "tests/test_producer.py::test_one_request_is_in_flight_and_the_next_is_shared"
- name: a retry changes the partition
  file: clients/python/src/waggle/_message.py
  old: "self.placed = True"
  new: "pass"
  package: clients/python
  test: "tests/test_producer.py::test_a_retry_repeats_the_ids_and_partitions_of_what_failed"
- name: a given transaction ID gets a random partition
  file: clients/python/src/waggle/_message.py
  old: "if message.transaction_id is not None and not placed:"
  new: "if False:"
  package: clients/python
  test: "tests/test_producer.py::test_a_transaction_id_selects_the_same_partition_as_in_go"
- name: a refused message fails its whole request
  file: clients/python/src/waggle/_producer.py
  old: "elif len(batch) > 1 and"
  new: "elif False and"
  package: clients/python
  test: "tests/test_producer.py::test_a_refused_message_fails_only_its_own_send"
- name: sends are retried forever
  file: clients/python/src/waggle/_producer.py
  old: "if send.deadline <= next_attempt"
  new: "if False"
  package: clients/python
  test: "tests/test_producer.py::test_retries_end"
- name: a send forgets a lost response
  file: clients/python/src/waggle/_producer.py
  old: "send.unknown |= outcome.outcome_unknown"
  new: "send.unknown = outcome.outcome_unknown"
  package: clients/python
  test: "tests/test_producer.py::test_a_refusal_after_a_lost_response_leaves_the_outcome_unknown"
- name: a shared request has no size limit
  file: clients/python/src/waggle/_producer.py
  old: "send.size > room or "
  new: ""
  package: clients/python
  test: "tests/test_producer.py::test_requests_have_a_size_limit"
- name: a long send is not split
  file: clients/python/src/waggle/_push.py
  old: "if batch and room < 0:"
  new: "if False:"
  package: clients/python
  test: "tests/test_producer.py::test_requests_have_a_size_limit"
- name: waiting sends have no size limit
  file: clients/python/src/waggle/_producer.py
  old: "size > MAX_WAITING_BYTES"
  new: "size < 0"
  package: clients/python
  test: "tests/test_producer.py::test_waiting_sends_have_a_size_limit"
- name: delayed messages share the lane of the others
  file: clients/python/src/waggle/_producer.py
  old: "key = (queue, delayed)"
  new: "key = (queue, False)"
  package: clients/python
  test: "tests/test_producer.py::test_delayed_messages_do_not_hold_up_the_others"
- name: an old cluster gets a delayed message
  file: clients/python/src/waggle/_push.py
  old: "await self._transport.require_finalized(\"delayed messages\")"
  new: "pass"
  package: clients/python
  test: "tests/test_producer.py::test_an_old_cluster_gets_no_delayed_message"
- name: an ignored delay is not reported
  file: clients/python/src/waggle/_push.py
  old: "if item.delayed and not result.get(\"timerKey\"):"
  new: "if False:"
  package: clients/python
  test: "tests/test_producer.py::test_an_ignored_delay_is_reported"
- name: pushes leave the broker that spooled
  file: clients/python/src/waggle/_push.py
  old: "if to and to.instance else None"
  new: "if False else None"
  package: clients/python
  test: "tests/test_producer.py::test_spooled_messages_are_resent_before_the_pushes_move"
- name: spooled messages are not resent
  file: clients/python/src/waggle/_push.py
  old: "self._resend(queue, spooled.copies)"
  new: "self._resend(queue, [])"
  package: clients/python
  test: "tests/test_producer.py::test_spooled_messages_are_resent_before_the_pushes_move"
- name: pushes leave an old broker that spooled
  file: clients/python/src/waggle/_push.py
  old: "pinned=to is not None and to.instance is None"
  new: "pinned=False"
  package: clients/python
  test: "tests/test_producer.py::test_copies_also_go_first_after_a_broker_that_does_not_name_itself"
- name: copies have no size limit
  file: clients/python/src/waggle/_push.py
  old: "if self._copy_bytes <= MAX_COPY_BYTES:"
  new: "if True:"
  package: clients/python
  test: "tests/test_producer.py::test_without_copies_the_loss_of_order_is_reported_once"
- name: copies never expire
  file: clients/python/src/waggle/_push.py
  old: "spooled.updated > COPY_LIFETIME"
  new: "spooled.updated < 0"
  package: clients/python
  test: "tests/test_producer.py::test_without_copies_the_loss_of_order_is_reported_once"
- name: spooled queues are remembered without a limit
  file: clients/python/src/waggle/_push.py
  old: "if len(self._spooled) > MAX_SPOOLED_QUEUES:"
  new: "if False:"
  package: clients/python
  test: "tests/test_producer.py::test_the_number_of_spooled_queues_is_limited"
- name: closing drops sends
  file: clients/python/src/waggle/_client.py
  old: "await self._producer.drain()"
  new: "pass"
  package: clients/python
  test: "tests/test_producer.py::test_closing_waits_for_sends_and_refuses_new_ones"
- name: a transaction's ack names no lease
  file: clients/python/src/waggle/_transaction.py
  old: "\"leaseId\": job.lease_id,"
  new: ""
  package: clients/python
  test: "tests/test_features.py::test_an_ack_is_checked_against_its_lease"
- name: a transaction commits twice
  file: clients/python/src/waggle/_transaction.py
  old: "self._spent = True"
  new: "pass"
  package: clients/python
  test: "tests/test_features.py::test_a_transaction_commits_everything"
- name: a transaction is repeated
  file: clients/python/src/waggle/_transaction.py
  old: "repeatable=False"
  new: "repeatable=True"
  package: clients/python
  test: "tests/test_features.py::test_writes_are_not_repeated"
- name: a key-value write is repeated
  file: clients/python/src/waggle/_kv.py
  old: "repeatable=False"
  new: "repeatable=True"
  package: clients/python
  test: "tests/test_features.py::test_writes_are_not_repeated"
- name: a timer write is repeated
  file: clients/python/src/waggle/_timers.py
  old: "repeatable=False"
  new: "repeatable=True"
  package: clients/python
  test: "tests/test_features.py::test_writes_are_not_repeated"
- name: a schedule run is repeated
  file: clients/python/src/waggle/_schedules.py
  old: "repeatable=False"
  new: "repeatable=True"
  package: clients/python
  test: "tests/test_features.py::test_writes_are_not_repeated"
- name: an old cluster gets a binary transaction
  file: clients/python/src/waggle/_transaction.py
  old: "if self._needs_finalized:"
  new: "if False:"
  package: clients/python
  test: "tests/test_features.py::test_an_old_cluster_gets_no_binary_payload"
- name: an old cluster gets a binary timer
  file: clients/python/src/waggle/_timers.py
  old: "if binary:"
  new: "if False:"
  package: clients/python
  test: "tests/test_features.py::test_an_old_cluster_gets_no_binary_payload"
- name: an old cluster gets a binary schedule
  file: clients/python/src/waggle/_schedules.py
  old: "if binary:"
  new: "if False:"
  package: clients/python
  test: "tests/test_features.py::test_an_old_cluster_gets_no_binary_payload"
- name: a forked child uses its parent's loop
  file: clients/python/src/waggle/_loop.py
  old: "pid = os.getpid()"
  new: "pid = next(iter(self._threads))"
  package: clients/python
  test: "tests/test_blocking.py::test_a_client_works_on_both_sides_of_a_fork"

- name: every send counts as part of a burst
  file: clients/python/src/waggle/_producer.py
  old: "call_soon(self._end_burst)"
  new: "call_soon(int)"
  package: clients/python
  test: "tests/test_producer.py::test_waiting_sends_have_a_size_limit"
