-- List: at most $10 entries of tenant $1, and of the cluster if $2, newest first and below the position ($8, $9). They have
-- the queue $3, the subject $4 and the action $5 unless those are empty, and are from $6 on and at most $7 s old. Locks nothing.
-- It is planned for each call, so that a filter can use its index. Ordering by the null tenant lets PostgreSQL use an index's order.
with wanted as not materialized (
  select e.id, e.recorded_at, e.tenant, e.subject, e.address, e.forwarded_for, e.via, e.action, e.queue, e.target, e.outcome,
         e.old_settings, e.new_settings, e.details
  from waggle.audit_entry e
  where ($3::text = '' or e.queue = $3 and left(e.queue, 200) = left($3, 200))
    and ($4::text = '' or e.subject = $4 and left(e.subject, 200) = left($4, 200))
    and ($5::text = '' or e.action = $5)
    and e.recorded_at >= greatest($6::timestamptz, now() - make_interval(secs => nullif($7::float8, 0)))
    and (e.recorded_at, e.id) < (coalesce($8::timestamptz, 'infinity'), $9::uuid)
)
(select * from wanted w where w.tenant = $1::uuid order by w.recorded_at desc, w.id desc limit $10::int)
union all
(select * from wanted w where w.tenant is null and $2::boolean order by w.tenant desc, w.recorded_at desc, w.id desc limit $10::int)
order by recorded_at desc, id desc limit $10::int
