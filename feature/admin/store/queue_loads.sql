-- QueueLoads: for each group in the queues $1, its leased messages, counted as in delivery_partitions.sql. A queue without
-- groups has one row with its stored messages. Two index probes a partition; locks nothing.
select q.name, coalesce(g.name, ''), count(p.id),
       coalesce(sum(case when g.id is null then (
         select greatest(s.base_offset + s.count - coalesce(f.live_offset, 0), 0) from waggle.segment s
         where s.partition_id = p.id order by s.base_offset desc limit 1) end), 0)::bigint,
       coalesce(sum(case when c.group_id < 0 then least(c.retry, greatest(c.attempt_offset + 1 - a.first, 0))
                         when c.lease is not null then greatest(c.batch_end + 1 - a.first, 0) end), 0)::bigint
from waggle.queue q
left join lateral (select * from waggle.consumer_group g where g.queue_id = q.id order by g.name offset 0) g on true
left join lateral (select p.id, p.queue_id, p.name from waggle.partition p
                   where p.queue_id = q.id order by p.name offset 0) p on true
left join lateral (select * from waggle.log_start f where f.partition_id = p.id limit 1) f on true
left join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = g.id limit 1) c
  on c.lease_expires_at > now()
cross join lateral (select greatest(c.committed + 1, f.live_offset, 0) as first) a
where q.id = any ($1::bigint[])
group by q.name, g.name
