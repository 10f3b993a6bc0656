-- ForgetUndos, under lock_app.sql: deletes the undos of the suspended and woken jobs at the offsets $3 of partition $2 in queue $1.
delete from waggle.job_step
where ctid = any (array(
  select s.ctid from unnest($3::bigint[]) as i (record_offset)
  cross join lateral (
    select r.job from waggle.replay r
    where r.partition_id = $2 and r.group_name = 'tasks' and r.record_offset between i.record_offset and i.record_offset
    order by r.record_offset limit 1
  ) r
  cross join lateral (select s.ctid, s.kind from waggle.job_step s where s.queue_id = $1 and s.job = r.job offset 0) s
  where s.kind = 'undo'))
