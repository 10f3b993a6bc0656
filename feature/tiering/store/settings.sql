-- First in each transaction. A frozen leader must not keep its locks, and plans must use indexes even if they were made for
-- empty tables. Commits are durable, because uploads and deletions follow them. Locks nothing.
select set_config('idle_in_transaction_session_timeout', '10000', true),
       set_config('lock_timeout', '500', true),
       set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'on'), true),
       set_config('enable_seqscan', 'off', true),
       set_config('enable_bitmapscan', 'off', true),
       set_config('enable_hashjoin', 'off', true),
       set_config('enable_mergejoin', 'off', true),
       set_config('cpu_operator_cost', '0', true),
       set_config('jit', 'off', true)
