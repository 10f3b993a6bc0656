-- Reset: the transaction's locks are released if its broker freezes. A replay that was confirmed must be on disk.
select set_config('idle_in_transaction_session_timeout', '30s', true),
  set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'on'), true)
