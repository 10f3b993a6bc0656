-- LockPage: locks the next schedules after tenant $1 and name $2 that are not paused, in order. Leaves out their content.
select tenant, name, cron, timezone, catch_up, queue, partition, producer_sub, null::bytea, size, sealed, next_at, last_at
from waggle.schedule where (tenant, name) > ($1, $2) and next_at is not null order by tenant, name limit 500 for update
