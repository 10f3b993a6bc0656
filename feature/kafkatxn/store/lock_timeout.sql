-- WriteSlowly: limits the wait for each lock.
select set_config('lock_timeout', '2s', true)
