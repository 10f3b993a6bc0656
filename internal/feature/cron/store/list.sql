-- List: a page of a tenant's schedules, without content. Locks nothing.
select tenant, name, cron, timezone, catch_up, queue, partition, producer_sub, null::bytea, size, sealed, next_at, last_at
from waggle.schedule where tenant = $1 and name > $2 order by name limit $3
