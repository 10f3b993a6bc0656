-- DescribeGroup: where the group $2 of tenant $1 stands in each partition of its queues, by queue and partition, at
-- most $3 rows. A queue without partitions is a row without one. Four index probes a partition; locks nothing.
-- Key and message delivery are counted as in measure_lag.sql.
-- The topics and the filter can be long, so only the first row of a queue has them.
-- $4 limits the queues; see grant.Inspectable.
with groups as materialized (
  select g.id, g.queue_id, q.name as queue_name, g.conflation, g.registered_at,
         coalesce(nullif(g.delivery, 'unset'), 'partition') as delivery,
         g.max_in_flight, g.rate_per_second as rate, g.paused,
         to_jsonb(g.topics)::text as topics, g.filter,
         g.max_open, g.fair, g.max_in_flight_per_partition, g.history_seconds
  from waggle.queue q
  cross join lateral (select * from waggle.consumer_group g where g.queue_id = q.id and g.name = $2 limit 1) g
  where q.tenant = $1
    and ($4::text[] is null or q.name like any ($4))
)
select g.queue_name, g.conflation, p.name, coalesce(c.committed, -1) + 1,
       greatest(coalesce(n.next, 0) - greatest(a.first, case when g.id < 0 then c.attempt_offset - c.attempt + 1 end), 0),
       case when coalesce(n.next, 0) > a.first then greatest(extract(epoch from clock_timestamp() - o.created_at), 0) else 0 end::float8,
       coalesce(case when g.id < 0 then c.retry > 0 else c.lease <> '00000000-0000-0000-0000-000000000000' end
                and c.lease_expires_at > clock_timestamp(), false),
       coalesce(c.kafka_offset = -1 and c.kafka_committed = c.committed, false),
       g.delivery, g.max_in_flight, g.rate, g.paused,
       case when lag(g.id) over listing is distinct from g.id then g.topics end,
       case when lag(g.id) over listing is distinct from g.id then g.filter else '' end,
       g.max_open, g.fair, g.max_in_flight_per_partition, g.history_seconds
from groups g
left join lateral (select p.id, p.queue_id, p.name from waggle.partition p
                   where p.queue_id = g.queue_id order by p.name offset 0) p on true
left join lateral (select * from waggle.log_start f where f.partition_id = p.id limit 1) f on true
left join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = g.id limit 1) c on true
left join lateral (select s.base_offset + s.count as next from waggle.segment s
                   where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
cross join lateral (select greatest(coalesce(c.committed, -1) + 1, coalesce(f.live_offset, 0)) as first) a
left join lateral (select s.created_at from waggle.segment s
                   where s.partition_id = p.id and s.base_offset <= a.first
                   order by s.base_offset desc limit 1) o on true
where p.id is null or c.id is not null or g.registered_at is not null
window listing as (order by g.queue_name, p.name)
order by g.queue_name, p.name
limit $3
