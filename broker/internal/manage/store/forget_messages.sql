-- ForgetMessages, after forget_steps.sql: deletes the messages to the jobs $3 in the queues $1, if their dead letters $2 still exist.
with restarted as materialized (
  select distinct q.queue_id, i.job
  from unnest($2::bigint[], $3::uuid[]) as i (letter, job)
  cross join lateral (select from waggle.dead_letter d where d.id between i.letter and i.letter order by d.id limit 1) d
  cross join unnest($1::bigint[]) as q (queue_id)
), mailboxes as (
  delete from waggle.job_mailbox
  where ctid = any (array(
    select (select b.ctid from waggle.job_mailbox b where b.queue_id = r.queue_id and b.job = r.job) from restarted r))
)
delete from waggle.job_message
where ctid = any (array(
  select m.ctid from restarted r
  cross join lateral (select m.ctid from waggle.job_message m where m.queue_id = r.queue_id and m.job = r.job offset 0) m))
