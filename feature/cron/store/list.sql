-- List: a page of a tenant's schedules, without content. Locks nothing.
-- $4 limits the queues; see grant.Inspectable.
select tenant, name, cron, timezone, catch_up, queue, partition, producer_sub, null::bytea, size, sealed, next_at, last_at
from waggle.schedule where tenant = $1 and name > $2
  and ($4::text[] is null or queue like any ($4)) order by name limit $3
