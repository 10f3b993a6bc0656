-- Due: locks the schedules that are due between $2 and $1, oldest first, and skips locked ones.
select tenant, name, cron, timezone, catch_up, queue, partition, producer_sub, content, size, sealed, next_at, last_at
from waggle.schedule where next_at >= $2 and next_at <= $1 order by next_at limit 100 for update skip locked
