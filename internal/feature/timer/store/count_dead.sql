-- CountDead: a tenant's dead timers, up to $2. Locks nothing.
select count(*) from (select from waggle.timer where tenant = $1 and due_at is null order by queue, timer_key limit $2) dead
