-- Review: compares the declared schedules of app $2 of tenant $1, as far as they send to the queues $4, with the workers of its queues
-- $3 that were seen within $5. A worker that has not named its schedules may declare any. Locks nothing.
-- It returns the IDs of $3, and whether worker $6 is live, is stored with the digests $7, and has none of those paused. Then come the
-- active schedules that no live worker declares: those whose task one runs, and the others unless their worker has just stopped.
with queues as materialized (
  select array(
    select q.id from unnest($3::text[]) as i (name)
    cross join lateral (select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = i.name
                        order by q.tenant limit 1) q) as ids
), workers as not materialized (
  select w.* from waggle.task_worker w where w.queue_id = any ((select ids from queues)::bigint[]) and w.seen_at > now() - $5::interval
), declared as materialized (
  select s.name, s.task_digest, s.next_at, s.paused_reason from unnest($4::text[]) as i (queue)
  cross join lateral (select * from waggle.schedule s where s.tenant = $1 and s.queue = i.queue and s.task_digest is not null
                      order by s.queue offset 0) s
), undeclared as materialized (
  select d.name,
    (select true from workers w where not w.stopped and substr(d.name, length($2::text) + 2) = any (w.tasks) limit 1) is true as is_run,
    (select true from workers w where coalesce(d.task_digest = any (w.schedules), true) limit 1) is true as has_just_stopped
  from declared d
  where d.next_at is not null
    and (select true from workers w where not w.stopped and coalesce(d.task_digest = any (w.schedules), true) limit 1) is null
)
select (select ids from queues),
  (select true from workers w where w.worker = $6 and not w.stopped and w.schedules = $7::text[] limit 1) is true
    and not exists (select from declared d where d.next_at is null and d.paused_reason is not null and d.task_digest = any ($7)),
  array(select name from undeclared where is_run),
  array(select name from undeclared where not is_run and not has_just_stopped)
