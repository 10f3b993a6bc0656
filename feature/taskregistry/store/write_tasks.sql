-- WriteTasks, after lock_queues.sql, and after raise_generation.sql if a rule changes: stores the tasks $2 to $7 of queue $1, and
-- locks their rows. $8 says which of them have just been registered.
insert into waggle.task as t (queue_id, name, concurrency, rate_per_second, limit_by, paused, orphaned, registered_at)
select $1::bigint, i.name, i.concurrency, i.rate, i.limit_by, i.paused, i.orphaned, case when i.registered then now() end
from unnest($2::text[], $3::int[], $4::float8[], $5::text[], $6::boolean[], $7::boolean[], $8::boolean[])
  as i (name, concurrency, rate, limit_by, paused, orphaned, registered)
on conflict (queue_id, name) do update
set concurrency = excluded.concurrency, rate_per_second = excluded.rate_per_second, limit_by = excluded.limit_by,
    paused = excluded.paused, orphaned = excluded.orphaned, registered_at = coalesce(excluded.registered_at, t.registered_at)
