-- QueueLockQueues: the IDs and versions of those of the queues $1 that exist. Locks them against deletion, in ID order
-- and before any timer.
select id, version from waggle.queue where id = any ($1::bigint[]) order by id for key share
