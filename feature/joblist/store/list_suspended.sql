-- ListSuspended: up to $4 suspended jobs of the queues $1 that follow the deadline $2 and row ID $3. The page ends early, but not
-- before its first row, where payloads would exceed $5 bytes. Task $6, unless it is empty, selects its jobs. Locks nothing.
with earliest as materialized (
  select r.* from unnest($1::bigint[]) as q (id)
  cross join lateral (
    (select r.id, r.wakes_at, octet_length(r.payload) as size from waggle.replay r
     where $6::text = '' and r.queue_id = q.id and r.due_at = 'infinity' and r.job is not null
       and (r.wakes_at, r.id) > ($2::timestamptz, $3::bigint)
     order by r.wakes_at, r.id limit $4::int)
    union all
    (select r.id, r.wakes_at, octet_length(r.payload) from waggle.replay r
     where $6 <> '' and r.task = $6 and r.queue_id + 0 = q.id and r.due_at = 'infinity' and r.job is not null
       and (r.wakes_at, r.id) > ($2, $3)
     order by r.wakes_at, r.id limit $4::int)
  ) r
  order by r.wakes_at, r.id limit $4::int
), sized as (
  select e.id, sum(e.size) over (order by e.wakes_at, e.id) - e.size as before from earliest e
)
select r.queue_id, r.partition_id, r.record_offset, r.pushed_at, r.message_id, r.payload, r.sealed, r.wakes_at, r.id,
       coalesce(r.task, '')
from sized s
cross join lateral (select * from waggle.replay r where r.id between s.id and s.id order by r.id limit 1) r
where s.before < $5::bigint
order by r.wakes_at, r.id
