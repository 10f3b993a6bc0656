-- ListStepped: up to $4 jobs with steps in queue $2 of tenant $1, after the key $3. Each has the place of its latest copy, if a replay
-- has made one. It may run if it is suspended or woken, or its group has not committed it. Locks nothing.
select q.id, j.job, j.steps, j.bytes, coalesce(p.name, ''), a.record_offset,
       p.name is not null and (
         (select true from waggle.replay r where r.job = j.job limit 1) is true
         or a.record_offset > coalesce(
           (select c.committed from waggle.cursor c where c.partition_id = a.partition_id and c.group_id = g.id), -1))
from (select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = $2 order by q.tenant limit 1) q
left join lateral (select g.id from waggle.consumer_group g where g.queue_id = q.id and g.name = 'tasks' limit 1) g on true
cross join lateral (select * from waggle.stepped_job j where j.queue_id = q.id and j.job > $3 order by j.job limit $4::int) j
left join lateral (
  select r.copy_partition_id, r.copy_offset from waggle.replayed_job r
  where r.partition_id = j.partition_id and r.record_offset = j.record_offset and r.group_name = 'tasks' limit 1
) r on true
cross join lateral (
  select coalesce(r.copy_partition_id, j.partition_id) as partition_id, coalesce(r.copy_offset, j.record_offset) as record_offset
) a
left join lateral (select p.name from waggle.partition p where p.id = a.partition_id limit 1) p on true
order by j.job
