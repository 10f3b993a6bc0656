# The rules of job handles, results, cancellation and batches in the Python client.
- name: a handle of any length is parsed
  file: clients/python/src/waggle/_handle/ref.py
  old: " or len(text) > MAX_HANDLE_LENGTH"
  new: ""
  package: clients/python
  test: "tests/test_handles.py::test_other_text_is_not_a_handle"
- name: submit returns a handle that cannot be restored
  file: clients/python/src/waggle/_queue.py
  old: "check_length(queue, group, item)"
  new: "pass"
  package: clients/python
  test: "tests/test_handles.py::test_a_job_whose_handle_is_too_long_is_not_sent"
- name: a delayed job is named by its ID
  file: clients/python/src/waggle/_handle/ref.py
  old: "if item.delayed or spooled:"
  new: "if spooled:"
  package: clients/python
  test: "tests/test_handles.py::test_waiting_and_delayed_jobs_are_found_and_cancelled"
- name: a spooled job is named by its ID
  file: clients/python/src/waggle/_handle/ref.py
  old: "if item.delayed or spooled:"
  new: "if item.delayed:"
  package: clients/python
  test: "tests/test_handles.py::test_the_string_form"
- name: status waits for a spool indefinitely
  file: clients/python/src/waggle/_handle/api.py
  old: " or time.monotonic() >= deadline"
  new: ""
  package: clients/python
  test: "tests/test_handles.py::test_the_wait_for_a_spool_is_bounded"
- name: a missing job is taken for a spooled one
  file: clients/python/src/waggle/_handle/api.py
  old: "ref.spooled and "
  new: ""
  package: clients/python
  test: "tests/test_handles.py::test_only_a_spooled_job_may_appear_later"
- name: a wait hangs on an old broker
  file: clients/python/src/waggle/_handle/api.py
  old: " or _OLD_BROKER_TEXT in str(error)"
  new: ""
  package: clients/python
  test: "tests/test_handles.py::test_an_old_broker_is_reported"
- name: a wait ignores its timeout
  file: clients/python/src/waggle/_handle/wait.py
  old: "while not self._is_over:"
  new: "while True:"
  package: clients/python
  test: "tests/test_handles.py::test_a_timeout_says_what_was_awaited"
- name: a silent broker extends a wait
  file: clients/python/src/waggle/_handle/wait.py
  old: "timeout=limit"
  new: "timeout=None"
  package: clients/python
  test: "tests/test_handles.py::test_a_silent_broker_does_not_extend_the_timeout"
- name: polls are not paced
  file: clients/python/src/waggle/_handle/wait.py
  old: " + api.POLL_INTERVAL"
  new: ""
  package: clients/python
  test: "tests/test_handles.py::test_polls_are_paced"
- name: polls ignore Retry-After
  file: clients/python/src/waggle/_handle/wait.py
  old: " + (error.retry_after or 0)"
  new: ""
  package: clients/python
  test: "tests/test_handles.py::test_polls_are_paced"
- name: long polls take any number of connections
  file: clients/python/src/waggle/_handle/slots.py
  old: "Semaphore(MAX_LONG_POLLS)"
  new: "Semaphore(1000)"
  package: clients/python
  test: "tests/test_handles.py::test_waits_are_limited_and_do_not_starve_sends"
- name: short polls take any number of connections
  file: clients/python/src/waggle/_handle/slots.py
  old: "Semaphore(MAX_SHORT_POLLS)"
  new: "Semaphore(1000)"
  package: clients/python
  test: "tests/test_handles.py::test_waits_are_limited_and_do_not_starve_sends"
- name: waits take the connections of sends
  file: clients/python/src/waggle/_handle/api.py
  old: "rounds=1"
  new: "rounds=1, limited=True"
  package: clients/python
  test: "tests/test_handles.py::test_waits_are_limited_and_do_not_starve_sends"
- name: ignored group settings go unnoticed
  file: clients/python/src/waggle/_group.py
  old: "if ignored:"
  new: "if False:"
  package: clients/python
  test: "tests/test_handles.py::test_ignored_group_settings_are_reported"
- name: results and progress have any size
  file: clients/python/src/waggle/_reports.py
  old: "if size > limit:"
  new: "if False:"
  package: clients/python
  test: "tests/test_worker_jobs.py::test_a_value_over_a_limit_raises_in_the_handler"
- name: a result may be too deep for its request
  file: clients/python/src/waggle/_reports.py
  old: ", max_depth=_MAX_DEPTH"
  new: ""
  package: clients/python
  test: "tests/test_worker_jobs.py::test_a_value_over_a_limit_raises_in_the_handler"
- name: every progress value is queued
  file: clients/python/src/waggle/_reports.py
  old: " and not self._is_announced"
  new: ""
  package: clients/python
  test: "tests/test_worker_jobs.py::test_unsent_progress_is_announced_once"
- name: results do not count toward the size of a request
  file: clients/python/src/waggle/_worker/acks.py
  old: "text += len(pending.ack.get(\"result\", \"\"))"
  new: "pass"
  package: clients/python
  test: "tests/test_worker_jobs.py::test_the_largest_results_are_stored_in_bounded_requests"
- name: a renewal has any number of entries
  file: clients/python/src/waggle/_worker/progress.py
  old: " and len(entries) < _MAX_ENTRIES"
  new: ""
  package: clients/python
  test: "tests/test_worker_jobs.py::test_the_progress_of_a_renewal_is_bounded_and_takes_turns"
- name: a renewal has any size
  file: clients/python/src/waggle/_worker/progress.py
  old: " and text < _MAX_TEXT"
  new: ""
  package: clients/python
  test: "tests/test_worker_jobs.py::test_the_progress_of_a_renewal_is_bounded_and_takes_turns"
- name: every progress value causes a renewal
  file: clients/python/src/waggle/_worker/lease.py
  old: "sent + _PROGRESS_INTERVAL"
  new: "sent"
  package: clients/python
  test: "tests/test_worker_jobs.py::test_progress_brings_one_renewal_forward_in_each_interval"
- name: refused progress costs the lease
  file: clients/python/src/waggle/_worker/lease.py
  old: "progress = {}"
  new: "pass"
  package: clients/python
  test: "tests/test_worker_jobs.py::test_a_failed_renewal_is_repeated_without_its_progress"
- name: every dropped report is logged
  file: clients/python/src/waggle/_worker/api.py
  old: "self._warned.add(name)"
  new: "pass"
  package: clients/python
  test: "tests/test_worker_jobs.py::test_dropped_reports_are_logged_once"
- name: a cancelled job starts
  file: clients/python/src/waggle/_worker/slots.py
  old: " or call.run.lease.is_cancelled(call.message)"
  new: ""
  package: clients/python
  test: "tests/test_worker_jobs.py::test_a_cancelled_job_that_was_fetched_ahead_never_starts"
- name: a cancellation reaches the other jobs of the lease
  file: clients/python/src/waggle/_worker/slots.py
  old: " or not lease.is_cancelled(call.message)"
  new: ""
  package: clients/python
  test: "tests/test_worker_jobs.py::test_a_cancelled_handler_keeps_its_lease_until_it_ends"
- name: a cancelled handler loses its key while it runs
  file: clients/python/src/waggle/_worker/slots.py
  old: "may_abandon=False"
  new: "may_abandon=True"
  package: clients/python
  test: "tests/test_worker_jobs.py::test_a_cancelled_handler_keeps_its_lease_until_it_ends"
- name: a cancellation interrupts a commit
  file: clients/python/src/waggle/_worker/slots.py
  old: " and not settlement.pending"
  new: ""
  package: clients/python
  test: "tests/test_worker_jobs.py::test_a_cancellation_does_not_interrupt_a_commit"
- name: a stop does not abandon a cancelled handler
  file: clients/python/src/waggle/_worker/slots.py
  old: "not call.awaits_abandonment"
  new: "call.timer is None"
  package: clients/python
  test: "tests/test_worker_jobs.py::test_a_stop_abandons_a_cancelled_handler"
- name: jobs run after a transaction has returned them
  file: clients/python/src/waggle/_worker/acks.py
  old: "if rejected:"
  new: "if False:"
  package: clients/python
  test: "tests/test_batch.py::test_the_jobs_behind_a_failed_one_run_once"
- name: a batch counts a job twice
  file: clients/python/src/waggle/_batch.py
  old: "True, ttl=ttl, required=True"
  new: "True, ttl=ttl"
  package: clients/python
  test: "tests/test_batch.py::test_a_job_counts_once_and_the_counter_ends_first"
- name: a job's marker expires before the counter
  file: clients/python/src/waggle/_batch.py
  old: "(counter.expires_at - counter.updated_at).total_seconds() + _DAY"
  new: "_DAY"
  package: clients/python
  test: "tests/test_batch.py::test_a_job_counts_once_and_the_counter_ends_first"
- name: the timer can fire while the counter exists
  file: clients/python/src/waggle/_batch.py
  old: "ttl + _TIMER_MARGIN"
  new: "ttl"
  package: clients/python
  test: "tests/test_batch.py::test_the_timer_is_due_after_the_counter_has_expired"
- name: a late job sends a second follow-up
  file: clients/python/src/waggle/_batch.py
  old: "max=0, required=True"
  new: "max=0"
  package: clients/python
  test: "tests/test_batch.py::test_a_job_after_the_timeout_is_only_acknowledged"
- name: a batch starts twice
  file: clients/python/src/waggle/_batch.py
  old: "total, ttl=ttl, required=True"
  new: "total, ttl=ttl"
  package: clients/python
  test: "tests/test_batch.py::test_a_repeated_start_changes_nothing"
