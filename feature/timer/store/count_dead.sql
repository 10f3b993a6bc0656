-- CountDead: a tenant's dead timers, up to $2. Locks nothing.
-- $3 limits the queues; see grant.Inspectable.
select count(*) from (select from waggle.timer where tenant = $1 and due_at is null
  and ($3::text[] is null or queue like any ($3)) order by queue, timer_key limit $2) dead
