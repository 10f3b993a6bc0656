-- CountLeases: the live leases in queues $1, the partitions they hold, and how many messages they cover. Cursors of groups
-- with key or message delivery name no lease, so the last column lists those groups for count_open_leases.sql. Locks nothing.
select count(distinct c.lease), count(distinct c.partition_id),
       coalesce(sum(case when g.id < 0 then c.retry else c.batch_end - c.committed end), 0)::bigint,
       array_agg(distinct g.id) filter (where g.id < 0)
from waggle.consumer_group g
join waggle.cursor c on c.group_id = g.id
where g.queue_id = any ($1::bigint[]) and c.lease_expires_at > clock_timestamp()
  and (c.lease <> '00000000-0000-0000-0000-000000000000' or c.group_id < 0 and c.retry > 0)
