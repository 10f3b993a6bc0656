-- CountLeases: the live leases in queues $1, the partitions they hold, and how many messages they cover. Cursors of groups
-- with key or message delivery name no lease, so the last column lists those groups for count_open_leases.sql. Locks nothing.
select count(distinct c.lease), count(distinct c.partition_id),
       coalesce(sum(case when g.id < 0 then c.retry else c.batch_end - c.committed end), 0)::bigint,
       array_agg(distinct g.id) filter (where g.id < 0)
from unnest($1::bigint[]) as q (id)
cross join lateral (select * from waggle.consumer_group g where g.queue_id = q.id order by g.name offset 0) g
cross join lateral (select p.id, p.queue_id, p.name from waggle.partition p
                    where p.queue_id = q.id order by p.name offset 0) p
cross join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = g.id limit 1) c
where c.lease_expires_at > clock_timestamp()
  and (c.lease <> '00000000-0000-0000-0000-000000000000' or c.group_id < 0 and c.retry > 0)
