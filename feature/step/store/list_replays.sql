-- ListReplays: up to $5 replays of the group tasks in queue $2 of tenant $1, after offset $4 of partition $3. A suspended job comes
-- with the wait whose deadline it has. Locks nothing.
select r.partition, r.record_offset, r.message_id, r.attempts, r.failures,
       coalesce(r.job, '00000000-0000-0000-0000-000000000000'),
       coalesce((select s.name from (select * from waggle.job_step s where s.queue_id = r.queue_id and s.job = r.job offset 0) s
                 where r.due_at = 'infinity' and s.state = 'waiting' and s.deadline is not null
                 order by s.deadline = r.wakes_at desc, s.ordinal desc limit 1), '')
from (
  select p.name as partition, r.*
  from (
    select p.id, p.name from waggle.partition p
    where p.queue_id = (select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = $2 order by q.tenant limit 1)
      and p.name >= $3
    order by p.name
  ) p
  cross join lateral (
    select r.queue_id, r.record_offset, r.message_id, r.attempts, r.failures, r.job, r.due_at, r.wakes_at from waggle.replay r
    where r.partition_id = p.id and r.group_name = 'tasks' and r.record_offset > case when p.name = $3 then $4::bigint else -1 end
    order by r.record_offset limit $5::int
  ) r
  limit $5::int -- the lateral join keeps the order of the partitions
) r
order by r.partition, r.record_offset
