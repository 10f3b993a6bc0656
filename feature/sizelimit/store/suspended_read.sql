-- ReadSuspended: for each of the queues $1, in order, the next $4 replays of its group tasks after the due time $2 and row ID $3. It
-- returns their number, the size of the suspended and woken jobs among them at $5 bytes for a row, the place of the last one, and the
-- stored size. Locks nothing.
select p.rows, p.bytes, p.last_due, p.last_id,
       coalesce((select s.suspended_bytes from waggle.queue_stat s where s.queue_id = i.queue_id), 0)
from unnest($1::bigint[], $2::timestamptz[], $3::bigint[], $4::int[]) with ordinality as i (queue_id, due_at, id, most, ord)
cross join lateral (
  select count(*)::int as rows, coalesce(sum(r.size), 0)::bigint as bytes, max(r.due_at) as last_due,
         coalesce((array_agg(r.id order by r.due_at desc, r.id desc))[1], 0) as last_id
  from (
    select r.due_at, r.id, case when r.job is not null then pg_column_size(r.payload) + $5::bigint end as size from waggle.replay r
    where r.queue_id = i.queue_id and r.group_name = 'tasks' and (r.due_at, r.id) > (i.due_at, i.id)
    order by r.due_at, r.id limit i.most
  ) r
) p
order by i.ord
