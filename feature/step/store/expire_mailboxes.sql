-- ExpireMailboxes: checks mailboxes with up to $1 messages. One is kept for another day while its job has a row in stepped_job, a timer or
-- a recorded place, each of which outlasts the job. Skips locked rows. $2 and the result are those of package sweep.
with due as materialized (
  select b.ctid as place, b.check_at, b.sent,
         (select true from waggle.stepped_job j where j.queue_id = b.queue_id and j.job = b.job) is true or exists (
    select from (select q.tenant, q.name from waggle.queue q where q.id = b.queue_id limit 1) q
    where (select t.message_id = b.job from waggle.timer t where t.tenant = q.tenant and t.queue = q.name and t.timer_key = b.timer_key)
       or (select true from waggle.deferred_job d where d.tenant = q.tenant and d.queue = q.name and d.message_id = b.job)
  ) as needed
  from waggle.job_mailbox b where b.check_at >= coalesce(($2::jsonb ->> 'mailboxes')::timestamptz, '-infinity') and b.check_at <= now()
  order by b.check_at limit $1::int for update of b skip locked
), batch as materialized (
  select * from (
    select d.*, sum(d.size) over (order by d.check_at, d.place) - d.size as before
    from (select due.*, case when needed then 1 else 1 + sent end as size from due) d
  ) d where d.before < $1::int
), kept as (
  update waggle.job_mailbox set check_at = now() + interval '1 day' where ctid = any (array(select place from batch where needed))
), mailboxes as (
  delete from waggle.job_mailbox where ctid = any (array(select place from batch where not needed))
  returning queue_id, job
), messages as (
  delete from waggle.job_message
  where ctid = any (array(
    select m.ctid from mailboxes b
    cross join lateral (select m.ctid from waggle.job_message m where m.queue_id = b.queue_id and m.job = b.job offset 0) m))
)
select 'mailboxes', coalesce(sum(size), 0)::bigint, to_jsonb(max(check_at)) from batch
