-- WriteSlowly: plans as on the connections of ordinary commits, whatever the statistics of the log say.
select set_config('enable_seqscan', 'off', true), set_config('jit', 'off', true), set_config('lock_timeout', '2s', true)
