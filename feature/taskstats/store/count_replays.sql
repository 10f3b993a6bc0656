-- CountReplays: the replays of the groups $2 of the queues $1 whose task no round has read, by partition, with the first $4 IDs of each.
-- They are not open messages yet, or are those that count_open.sql leaves out. It reads $3 rows of each table for a queue, and $3
-- replays in all, and says whether there may be more. Schema step 16 describes due_at. Woken jobs are also grouped by their task,
-- and are as old as their wake. Before step 32 the table has no job and task, and those names mean nulls. Locks nothing.
select i.queue_id, coalesce(p.name, ''), coalesce(c.task, ''), c.jobs, c.queued_at, c.sent_at, c.ids, c.is_partial
from unnest($1::bigint[], $2::bigint[]) as i (queue_id, group_id)
cross join (select null::uuid as job, null::text as task) before_step
cross join lateral (
  select r.partition_id, r.task, count(*) as jobs, min(r.replayed_at) as queued_at,
         min(case when r.job is null then r.pushed_at else r.replayed_at end) as sent_at,
         (array_agg(r.id order by r.id))[:$4::int] as ids, sum(count(*)) over () = $3::int as is_partial
  from (
    (select r.*
     from (
       select * from waggle.open_message o
       where o.group_id = i.group_id
         and (select true from waggle.replay r where r.queue_id = i.queue_id and r.group_name = 'tasks' order by r.due_at, r.id limit 1)
       order by o.id desc limit $3::int
     ) o
     cross join lateral (select n from generate_series(0, 63) n where (o.members >> n) & 1 = 1 offset 0) as m (bit)
     cross join lateral (
       select r.id, r.partition_id, r.replayed_at, r.pushed_at, job, task from waggle.replay r
       where r.partition_id = o.partition_id and r.group_name = 'tasks'
         and r.record_offset between o.first_offset + m.bit and o.first_offset + m.bit
       order by r.record_offset desc limit 1
     ) r
     where o.replayed and o.task is null and o.due_at is null)
    union all
    (select r.id, r.partition_id, r.replayed_at, r.pushed_at, job, task from waggle.replay r
     where r.queue_id = i.queue_id and r.group_name = 'tasks' and r.due_at < 'infinity'
     order by r.due_at, r.id limit $3::int)
    limit $3::int
  ) r
  group by r.partition_id, r.task
) c
left join lateral (select p.name from waggle.partition p where p.id between c.partition_id and c.partition_id order by p.id limit 1) p on true
order by c.queued_at
