-- QueueLoads: for each group in the queues $1, its leased messages, counted as in delivery_partitions.sql. A queue without
-- groups has one row with its stored messages. One or two index probes a partition; locks nothing.
select q.name, coalesce(g.name, ''), count(p.id),
       coalesce(sum(case when g.id is null then (
         select greatest(s.base_offset + s.count - coalesce(f.live_offset, 0), 0) from waggle.segment s
         where s.partition_id = p.id order by s.base_offset desc limit 1) end), 0)::bigint,
       coalesce(sum(case when c.group_id < 0 then least(c.retry, greatest(c.attempt_offset + 1 - a.first, 0))
                         when c.lease is not null then greatest(c.batch_end + 1 - a.first, 0) end), 0)::bigint
from waggle.queue q
left join waggle.partition p on p.queue_id = q.id
left join waggle.log_start f on f.partition_id = p.id
left join waggle.consumer_group g on g.queue_id = q.id
left join waggle.cursor c on c.partition_id = p.id and c.group_id = g.id and c.lease_expires_at > now()
cross join lateral (select greatest(c.committed + 1, f.live_offset, 0) as first) a
where q.id = any ($1::bigint[])
group by q.name, g.name
