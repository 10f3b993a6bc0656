-- Delete: returns the schedule. Locks the schedule.
delete from waggle.schedule where tenant = $1 and name = $2
returning tenant, name, cron, timezone, catch_up, queue, partition, producer_sub, content, size, sealed, next_at, last_at
