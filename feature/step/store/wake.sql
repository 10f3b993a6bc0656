-- QueueWake, under the lock of group $2: makes the jobs $3 of queue $1 due if they are suspended, and counts them. It marks those of
-- flows for their poller. Of a job with several waits, it ends the sleeps that have run out since the suspension. They then come before
-- the outcomes that the job gets until a worker takes it.
with woken as (
  update waggle.replay set due_at = statement_timestamp(), replayed_at = statement_timestamp()
  where ctid = any (array(
    select r.ctid from unnest($3::uuid[]) as i (job)
    cross join lateral (
      select r.ctid from waggle.replay r where r.job = i.job and (r.queue_id = $1 and r.due_at = 'infinity') is true offset 0
    ) r))
  returning partition_id, record_offset, job, wakes_at
), slept as (
  update waggle.job_step s
  set state = 'completed', ended_at = s.deadline,
      ordinal = greatest(s.ordinal, (select j.steps from waggle.stepped_job j where j.queue_id = $1 and j.job = s.job))
  where s.ctid = any (array(
    select s.ctid from (select * from woken where wakes_at <= statement_timestamp()) w
    cross join lateral (
      select s.ctid, s.kind, s.deadline, count(*) over () as waits
      from (select s.ctid, s.kind, s.state, s.deadline, s.ended_at from waggle.job_step s where s.queue_id = $1 and s.job = w.job offset 0) s
      where s.deadline is not null and (s.state = 'waiting' or s.ended_at >= w.wakes_at)
    ) s
    where s.waits > 1 and s.kind = 'sleep' and s.deadline between w.wakes_at and statement_timestamp()))
    and (s.state = 'waiting') is true
), marked as (
  update waggle.flow_job j set state = 'replayed'
  where j.ctid = any (array(
    select (select f.ctid from waggle.flow_job f
            where f.group_id = $2 and f.partition_id = w.partition_id and f.record_offset = w.record_offset limit 1)
    from woken w))
    and (j.state = 'running') is true
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), $1::bigint), 'null' where exists (select from woken) on conflict do nothing
)
select count(*) from woken
