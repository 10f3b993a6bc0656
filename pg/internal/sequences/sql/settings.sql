-- transact, first in its transaction. New connections wait for it, so it waits neither long for a lock nor for a standby. A standby
-- that lacks the commit lacks every later write too. Locks nothing.
select set_config('synchronous_commit', 'local', true), set_config('lock_timeout', '5s', true)
