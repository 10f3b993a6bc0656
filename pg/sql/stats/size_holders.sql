-- QueueSizes: for each group of the queues $1, the retained messages beyond its cursors and the age of the oldest, oldest first.
-- A group counts in a partition as it does in retention_empty.sql. Locks nothing.
with logs as materialized (
  select p.id, p.queue_id, coalesce(l.live_offset, 0) as first, n.next
  from unnest($1::bigint[]) as q (id)
  cross join lateral (select p.id, p.queue_id, p.name from waggle.partition p
                      where p.queue_id = q.id order by p.name offset 0) p
  left join lateral (select * from waggle.log_start l where l.partition_id = p.id limit 1) l on true
  cross join lateral (
    select s.base_offset + s.count as next from waggle.segment s where s.partition_id = p.id order by s.base_offset desc limit 1
  ) n
), positions as (
  select g.queue_id, g.name, l.id, l.next, greatest(c.committed + 1, l.first) as first
  from logs l
  join waggle.consumer_group g on g.queue_id = l.queue_id and g.queue_id = any ($1::bigint[])
  left join lateral (select * from waggle.cursor c where c.partition_id = l.id and c.group_id = g.id limit 1) c on true
  where c.id is not null or g.registered_at is not null
)
select p.queue_id, p.name, sum(greatest(p.next - p.first, 0))::bigint as messages,
       greatest(extract(epoch from clock_timestamp() - min(o.created_at)), 0)::bigint as seconds
from positions p
left join lateral (
  select s.created_at from waggle.segment s
  where p.first < p.next and s.partition_id = p.id and s.base_offset <= p.first order by s.base_offset desc limit 1
) o on true
group by p.queue_id, p.name
order by seconds desc, messages desc, p.name
