-- CountLeases: the live leases in queues $1, the partitions they hold, and how many messages they cover. Cursors of groups
-- with key or message delivery name no lease, so the last column lists those groups for count_open_leases.sql. Locks nothing.
-- Partitions with consecutive IDs share an index scan.
select count(distinct c.lease), count(distinct c.partition_id),
       coalesce(sum(case when g.id < 0 then c.retry else c.batch_end - c.committed end), 0)::bigint,
       array_agg(distinct g.id) filter (where g.id < 0)
from unnest((select range_agg(int8range(p.id, p.id + 1)) from waggle.partition p where p.queue_id = any ($1::bigint[]))) run
cross join lateral (
  select * from waggle.cursor c
  where c.partition_id >= lower(run) and c.partition_id < upper(run) and c.lease_expires_at > clock_timestamp()
    and (c.lease <> '00000000-0000-0000-0000-000000000000' or c.group_id < 0 and c.retry > 0)
  offset 0
) c
cross join lateral (select g.id from waggle.consumer_group g where g.id = c.group_id limit 1) g
