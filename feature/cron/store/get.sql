-- Get. Locks nothing.
select tenant, name, cron, timezone, catch_up, queue, partition, producer_sub, content, size, sealed, next_at, last_at
from waggle.schedule where tenant = $1 and name = $2
