-- ImportSteps, under lock_app.sql: deletes the steps with an undo that an earlier copy has given the jobs $2 of queue $1, unless the
-- source still has them as (job $3, name $4, start $5). The names of undos begin with $6, and a copied one starts with its step.
delete from waggle.job_step
where ctid = any (array(
  select unnest(array[u.ctid, s.ctid]) from unnest($2::uuid[]) as i (job)
  cross join lateral (select u.ctid, u.* from waggle.job_step u where u.queue_id = $1 and u.job = i.job offset 0) u
  cross join lateral (
    select s.ctid, s.name, s.started_at from waggle.job_step s
    where s.queue_id = $1 and s.job = i.job and s.name = substr(u.name, length($6::text) + 1) limit 1
  ) s
  where u.kind = 'undo' and u.state = 'waiting' and u.started_at = s.started_at
    and (i.job, s.name, s.started_at) not in (select * from unnest($3::uuid[], $4::text[], $5::timestamptz[]))))
