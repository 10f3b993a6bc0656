-- Keeper.write, first in its transaction. The commit waits for no standby, because new connections wait for it, also those that only
-- read. A standby that lacks it lacks every later write too, and gets an epoch of its own when it is promoted. Locks nothing.
select set_config('synchronous_commit', 'local', true), set_config('lock_timeout', '5s', true)
