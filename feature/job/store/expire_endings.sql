-- ExpireEndings: handles up to $1 expired rows of each table. The place of a job is kept for another day
-- while a group has not settled it, or has history, a dropped range, a dead letter or a replay for it. Skips locked rows.
-- $2 and the result are those of package sweep.
with due as materialized (
  select j.ctid as place, j.expires_at, exists (
    select from waggle.consumer_group g
    where g.queue_id = (select p.queue_id from waggle.partition p where p.id = j.partition_id) and g.id < 0 and (
      j.record_offset >= greatest(0, (select l.live_offset from waggle.log_start l where l.partition_id = j.partition_id),
                                  (select c.committed + 1 from waggle.cursor c where c.partition_id = j.partition_id and c.group_id = g.id))
      or (select true from waggle.message_history h
          where h.group_id = g.id and h.partition_id = j.partition_id and h.first_offset = j.record_offset - j.record_offset % 64
          order by h.ordinal limit 1)
      or (select j.record_offset < d.next_offset
          from waggle.dropped_range d
          where d.partition_id = j.partition_id and d.group_id = g.id and d.first_offset <= j.record_offset
          order by d.first_offset desc limit 1)
      or (select true from waggle.dead_letter d
          where d.partition_id = j.partition_id and d.record_offset = j.record_offset and d.group_name = g.name limit 1)
      or (select true from waggle.replay r
          where r.partition_id = j.partition_id and r.group_name = g.name and r.record_offset between j.record_offset and j.record_offset
          order by r.record_offset limit 1)))
    or (select j.record_offset < d.next_offset and d.for_all from waggle.dropped_range d
        where d.partition_id = j.partition_id and d.group_id = 0 and d.first_offset <= j.record_offset
        order by d.first_offset desc limit 1) is true as needed
  from waggle.deferred_job j where j.expires_at >= coalesce(($2::jsonb ->> 'jobs')::timestamptz, '-infinity') and j.expires_at <= now()
  order by j.expires_at limit $1::int for update of j skip locked
), kept as (
  update waggle.deferred_job set expires_at = now() + interval '1 day' where ctid = any (array(select place from due where needed))
), deleted as (
  delete from waggle.deferred_job where ctid = any (array(select place from due where not needed))
), ranges as (
  delete from waggle.dropped_range
  where ctid = any (array(
    select d.ctid from waggle.dropped_range d
    where d.expires_at >= coalesce(($2::jsonb ->> 'ranges')::timestamptz, '-infinity') and d.expires_at <= now()
    order by d.expires_at limit $1::int for update skip locked))
  returning expires_at
)
select 'jobs', count(*), to_jsonb(max(expires_at)) from due
union all
select 'ranges', count(*), to_jsonb(max(expires_at)) from ranges
