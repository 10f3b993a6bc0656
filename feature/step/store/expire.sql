-- Expire: deletes up to $2 signals that are older than the interval $1, and checks jobs with up to $2 steps. A job's steps are kept for
-- another day while it, or the copy that a replay has made of it, is unfinished or has history or a dead letter. Skips locked rows.
-- $3 and the result are those of package sweep.
with due as materialized (
  select j.ctid as place, j.check_at, j.steps, (select true from waggle.replay r where r.job = j.job limit 1) is true or exists (
    select from (select j.partition_id, j.record_offset
                 union all
                 select r.copy_partition_id, r.copy_offset from waggle.replayed_job r
                 where r.partition_id = j.partition_id and r.record_offset = j.record_offset and r.group_name = 'tasks') p
    cross join lateral (select from waggle.partition n where n.id = p.partition_id limit 1) n
    left join lateral (select g.id from waggle.consumer_group g where g.queue_id = j.queue_id and g.name = 'tasks' limit 1) g on true
    where (select true from waggle.replay r
           where r.partition_id = p.partition_id and r.group_name = 'tasks' and r.record_offset between p.record_offset and p.record_offset
           order by r.record_offset desc limit 1)
      or p.record_offset >= greatest(0, (select l.live_offset from waggle.log_start l where l.partition_id = p.partition_id),
                                     (select c.committed + 1 from waggle.cursor c where c.partition_id = p.partition_id and c.group_id = g.id))
      or (select true from waggle.message_history h
          where h.group_id = g.id and h.partition_id = p.partition_id and h.first_offset = p.record_offset - p.record_offset % 64
            and h.members & (1::bigint << (p.record_offset % 64)::int) <> 0
          order by h.ordinal limit 1)
      or (select true from waggle.dead_letter d
          where d.partition_id = p.partition_id and d.record_offset = p.record_offset and d.group_name = 'tasks' limit 1)
  ) as needed
  from waggle.stepped_job j where j.check_at >= coalesce(($3::jsonb ->> 'jobs')::timestamptz, '-infinity') and j.check_at <= now()
  order by j.check_at limit $2::int for update of j skip locked
), batch as materialized (
  select * from (
    select d.*, sum(d.size) over (order by d.check_at, d.place) - d.size as before
    from (select due.*, case when needed then 1 else 1 + steps end as size from due) d
  ) d where d.before < $2::int
), kept as (
  update waggle.stepped_job set check_at = now() + interval '1 day' where ctid = any (array(select place from batch where needed))
), jobs as (
  delete from waggle.stepped_job where ctid = any (array(select place from batch where not needed))
  returning queue_id, job
), steps as (
  delete from waggle.job_step
  where ctid = any (array(
    select s.ctid from jobs j cross join lateral (select s.ctid from waggle.job_step s where s.queue_id = j.queue_id and s.job = j.job offset 0) s))
), signals as (
  delete from waggle.signal
  where ctid = any (array(
    select g.ctid from waggle.signal g
    where not g.pending and g.stored_at >= coalesce(($3::jsonb ->> 'signals')::timestamptz, '-infinity')
      and g.stored_at <= now() - $1::interval
    order by g.stored_at limit $2::int for update skip locked))
  returning stored_at
)
select 'jobs', coalesce(sum(size), 0)::bigint, to_jsonb(max(check_at)) from batch
union all
select 'signals', count(*), to_jsonb(max(stored_at)) from signals
