- name: Python outbox sends outside a transaction
  file: clients/python/src/waggle/_database.py
  old: "if connection.autocommit and"
  new: "if False and"
  package: clients/python
  test: "tests/test_outbox.py::test_async_outbox_delivers_a_message_at_the_limits"

- name: Python inbox commits without its claim
  file: clients/python/src/waggle/_inbox/claim.py
  old: "raise LeaseLostError(\"the claim was lost before the row was completed\")"
  new: "pass"
  package: clients/python
  test: "tests/test_inbox.py::test_writes_do_not_commit_after_a_takeover"

- name: a write with an unknown outcome is repeated
  file: clients/python/src/waggle/_transport.py
  old: "if unknown and not route.repeatable:"
  new: "if False:"
  package: clients/python
  test: "tests/test_transport.py::test_a_write_with_an_unknown_outcome_is_not_repeated"

- name: the tenant header is not sent
  file: clients/python/src/waggle/_transport.py
  old: "if tenant is not None:"
  new: "if False:"
  package: clients/python
  test: "tests/test_transport.py::test_a_request_has_the_prefix_tenant_and_token_and_is_not_logged"

- name: spooled messages are not resent
  file: clients/python/src/waggle/_push.py
  old: "self._resend(queue, spooled.copies)"
  new: "self._resend(queue, [])"
  package: clients/python
  test: "tests/test_producer.py::test_spooled_messages_are_resent_before_the_pushes_move"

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

- name: a coroutine that never ran completes its job
  file: clients/python/src/waggle/_worker/handlers.py
  old: "raise HandlerSetupError(NEEDS_PLAIN)"
  new: "pass"
  package: clients/python
  test: "tests/test_worker_blocking.py::test_a_handler_whose_body_does_not_run_completes_nothing"

- name: a refused renewal is ignored
  file: clients/python/src/waggle/_worker/lease.py
  old: "if not renewed:"
  new: "if False:"
  package: clients/python
  test: "tests/test_worker_faults.py::test_a_refused_renewal_cancels_the_handler"
