-- Expire: checks up to $1 values. A value stays while one of its jobs has a timer or a recorded place, which outlasts the job.
-- A row that has changed since the statement began is left alone, because its new version is not visible.
-- $2 and the result are those of package sweep. Skips locked rows.
with due as materialized (
  select u.ctid as place, u.check_at, exists (
    select from jsonb_to_recordset(u.jobs) as j (queue text, timer_key text, message_id uuid)
    where (select true from waggle.timer t where t.tenant = u.tenant and t.queue = j.queue and t.timer_key = j.timer_key)
       or (select true from waggle.deferred_job d where d.tenant = u.tenant and d.queue = j.queue and d.message_id = j.message_id)
  ) as needed
  from waggle.unique_job u
  where u.check_at >= coalesce(($2::jsonb ->> 'values')::timestamptz, '-infinity') and u.check_at <= now()
  order by u.check_at limit $1::int for update of u skip locked
), kept as (
  update waggle.unique_job set check_at = now() + interval '25 hours' where ctid = any (array(select place from due where needed))
), deleted as (
  delete from waggle.unique_job where ctid = any (array(select place from due where not needed))
)
select 'values', count(*), to_jsonb(max(check_at)) from due
