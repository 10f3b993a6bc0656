-- ListLagging: the partitions in which a group of tenant $1 has had something to consume for $2 s or longer, the
-- longest first, at most $3. Costs what list_groups.sql does; locks nothing.
-- Key and message delivery are counted as in measure_lag.sql.
-- $4 limits the queues; see grant.Inspectable.
with groups as materialized (
  select g.id, g.queue_id, g.name, q.name as queue_name, g.registered_at,
         make_interval(secs => greatest(
           case when jsonb_typeof(q.options -> 'delayedProcessing') = 'number' then (q.options ->> 'delayedProcessing')::float8 end,
           case when jsonb_typeof(q.options -> 'windowBuffer') = 'number' then (q.options ->> 'windowBuffer')::float8 end, 0)) as held
  from waggle.queue q
  cross join lateral (select * from waggle.consumer_group g where g.queue_id = q.id order by g.name offset 0) g
  where q.tenant = $1
    and ($4::text[] is null or q.name like any ($4))
), heads as materialized (
  select p.id, p.queue_id, p.name, coalesce(f.live_offset, 0) as first, n.next
  from (select distinct queue_id from groups) q
  cross join lateral (select p.id, p.queue_id, p.name from waggle.partition p
                      where p.queue_id = q.queue_id order by p.name offset 0) p
  join lateral (select s.base_offset + s.count as next from waggle.segment s
                where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
  left join lateral (select * from waggle.log_start f where f.partition_id = p.id limit 1) f on true
), behind as materialized (
  select g.name as group_name, g.queue_name, g.held, h.name as partition_name, h.id, h.next,
         greatest(coalesce(c.committed, -1) + 1, h.first) as first,
         case when g.id < 0 then c.attempt_offset - c.attempt end as settled
  from groups g
  join heads h on h.queue_id = g.queue_id
  left join lateral (select * from waggle.cursor c where c.partition_id = h.id and c.group_id = g.id limit 1) c on true
  where (c.id is not null or g.registered_at is not null)
    and greatest(coalesce(c.committed, -1) + 1, h.first) < h.next
)
select b.group_name, b.queue_name, b.partition_name, b.id, b.next - greatest(b.first, b.settled + 1),
       extract(epoch from clock_timestamp() - o.created_at - b.held)::float8 as seconds, o.created_at
from behind b
cross join lateral (select s.created_at from waggle.segment s
                    where s.partition_id = b.id and s.base_offset <= b.first
                    order by s.base_offset desc limit 1) o
where o.created_at + b.held <= clock_timestamp() - make_interval(secs => $2::float8)
order by o.created_at + b.held, b.group_name, b.queue_name, b.partition_name
limit $3
