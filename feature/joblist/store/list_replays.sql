-- ListReplays: as list_dead_letters.sql, for those that the group is receiving again. Each page sorts them: a group has at most
-- 100,000, and its woken jobs. The two ranges of due_at pass over its suspended jobs. Task $7, unless it is empty, leaves out the
-- woken jobs of others. The column task has no table name, so that it is null before migration.Steps. Locks nothing.
with newest as materialized (
  select r.* from unnest($1::bigint[]) as q (id)
  cross join (select null::text as task) absent
  cross join lateral (
    (select r.id, r.pushed_at, r.partition_id, r.record_offset, octet_length(r.payload) as size, task from waggle.replay r
     where r.queue_id = q.id and r.group_name = 'tasks' and r.due_at < 'infinity' order by r.due_at offset 0)
    union all
    (select r.id, r.pushed_at, r.partition_id, r.record_offset, octet_length(r.payload), task from waggle.replay r
     where r.queue_id = q.id and r.group_name = 'tasks' and r.due_at is null order by r.due_at, r.id offset 0)
  ) r
  where (r.pushed_at, r.partition_id, r.record_offset) < ($2::timestamptz, $3::bigint, $4::bigint)
    and ($7::text = '' or coalesce(r.task, $7) = $7)
  order by r.pushed_at desc, r.partition_id desc, r.record_offset desc limit $5::int
), sized as (
  select n.id, sum(n.size) over (order by n.pushed_at desc, n.partition_id desc, n.record_offset desc) - n.size as before
  from newest n
)
select r.queue_id, r.partition_id, r.record_offset, r.pushed_at, r.message_id, r.payload, r.sealed
from sized s
cross join lateral (select * from waggle.replay r where r.id between s.id and s.id order by r.id limit 1) r
where s.before < $6::bigint
order by r.pushed_at desc, r.partition_id desc, r.record_offset desc
