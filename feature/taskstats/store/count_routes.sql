-- CountRoutes: the open messages of the groups $2 of the queues $1 by task and values, for the $4 routes of each that have most. It
-- reads rows and tells their states as count_open.sql does. Each route has the names of its bulk partitions. Locks nothing.
select i.queue_id, c.*
from unnest($1::bigint[], $2::bigint[]) as i (queue_id, group_id)
cross join lateral (
  select r.task, r.task_value, coalesce(sum(r.queued), 0)::bigint, coalesce(sum(r.running), 0)::bigint,
         array_agg(p.name) filter (where starts_with(p.name, 'task='))
  from (
    select o.task, o.task_value, o.partition_id,
           sum(bit_count(o.members::bit(64))) filter (where o.due_at is null or o.due_at <= now()) as queued,
           sum(bit_count(o.members::bit(64))) filter (where o.leased and o.due_at > now()) as running
    from (select * from waggle.open_message o where o.group_id = i.group_id order by o.id desc limit $3::int) o
    where o.task <> '' and o.task_value <> ''
    group by o.task, o.task_value, o.partition_id
  ) r
  left join lateral (select p.name from waggle.partition p where p.id between r.partition_id and r.partition_id order by p.id limit 1) p on true
  group by r.task, r.task_value
  order by sum(r.running) is null, coalesce(sum(r.queued), 0) + coalesce(sum(r.running), 0) desc limit $4::int
) c
