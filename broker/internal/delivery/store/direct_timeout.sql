-- Direct, in a transaction that is not its own: waits for locks for $1 milliseconds at most.
select set_config('lock_timeout', $1::int::text, true)
