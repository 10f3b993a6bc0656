-- Fenced.CleanDeadLetters: deletes up to $2 dead letters that are older than their queue's option, or else than $1 s (0 for never),
-- the oldest of each queue first. It visits a page of the queues that have any. $3 and the result are those of package sweep.
-- Locks the rows that it deletes, and skips those that are being replayed.
-- A queue that has a position is visited without a search, because all its rows may be dead.
with recursive swept as materialized (
  select key::bigint as queue_id from jsonb_object_keys($3::jsonb - 'after') key
), queues as (
  select coalesce(($3 ->> 'after')::bigint, -1) as queue_id, false as found
  union all
  select coalesce((
    select d.queue_id from waggle.dead_letter d where d.queue_id > q.queue_id and d.queue_id < coalesce(n.queue_id, 9223372036854775807)
    order by d.queue_id, d.failed_at desc limit 1), n.queue_id), true
  from queues q, lateral (select min(s.queue_id) as queue_id from swept s where s.queue_id > q.queue_id) n
  where q.queue_id is not null
), page as materialized (
  select q.queue_id, now() - make_interval(secs => coalesce(nullif((
    select case when jsonb_typeof(w.options -> 'deadLetterRetentionSeconds') = 'number'
                then (w.options ->> 'deadLetterRetentionSeconds')::float8 end
    from waggle.queue w where w.id = q.queue_id), 0), nullif($1::float8, 0))) as before
  from queues q where q.found and q.queue_id is not null limit 500
), deleted as (
  delete from waggle.dead_letter
  where ctid = any (array(
    select o.ctid from page q
    cross join lateral (
      select d.ctid from waggle.dead_letter d
      where d.queue_id = q.queue_id and d.failed_at < q.before
        and d.failed_at >= coalesce(($3::jsonb ->> q.queue_id::text)::timestamptz, '-infinity')
      order by d.failed_at, d.id limit $2::int for update skip locked
    ) o
    limit $2::int))
  returning queue_id, failed_at
)
select queue_id::text, count(failed_at), to_jsonb(max(failed_at))
from (select * from deleted union all select queue_id, null from page) visited group by queue_id
union all
select 'after', 0, case when count(*) = 500 then to_jsonb(max(queue_id)) end from page
