-- Examination.HiddenPartitions: up to $2 queues that Kafka clients use and that retain messages in partitions which they cannot
-- see. Counts at most $1 such partitions of each queue. Locks nothing.
-- scans queue: doctor examines all queues
select q.tenant::text, q.name, n.partitions, hidden.count, hidden.example
from waggle.queue q
cross join lateral (
  select case when jsonb_typeof(q.options -> 'keyPartitions') = 'number'
              then least(4096, greatest(1, (q.options -> 'keyPartitions')::numeric))::int else 16 end as partitions
) n
cross join lateral (
  select count(*) as count, min(h.name) as example
  from (
    select p.name
    from waggle.partition p
    cross join lateral (
      select s.base_offset from waggle.segment s where s.partition_id = p.id order by s.base_offset desc limit 1
    ) newest
    where p.queue_id = q.id
      and case when p.name ~ '^(0|[1-9][0-9]{0,3})$' then p.name::int >= n.partitions else true end
      and newest.base_offset >= coalesce((select l.live_offset from waggle.log_start l where l.partition_id = p.id), 0)
    limit $1::int
  ) h
) hidden
where q.options @> '{"kafka": true}' and hidden.count > 0
order by q.name, q.tenant
limit $2::int
