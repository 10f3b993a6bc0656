-- ExpireCopies: handles up to $1 expired rows. One is kept for another day while anything is known of the job or its copy: a message
-- in the log, history, a dropped range, a dead letter or a replay. Skips locked rows. $2 and the result are those of package sweep.
with due as materialized (
  select r.ctid as place, r.expires_at, exists (
    select from (values (r.partition_id, r.record_offset), (r.copy_partition_id, r.copy_offset)) as j (partition_id, record_offset)
    cross join lateral (select from waggle.partition p where p.id = j.partition_id limit 1) p
    left join lateral (select g.id from waggle.consumer_group g where g.queue_id = r.queue_id and g.name = r.group_name limit 1) g on true
    where j.record_offset >= coalesce((select l.live_offset from waggle.log_start l where l.partition_id = j.partition_id), 0)
      or (select true from waggle.message_history h
          where h.group_id = g.id and h.partition_id = j.partition_id and h.first_offset = j.record_offset - j.record_offset % 64
          order by h.ordinal limit 1)
      or (select j.record_offset < d.next_offset from waggle.dropped_range d
          where d.partition_id = j.partition_id and d.group_id = g.id and d.first_offset <= j.record_offset
          order by d.first_offset desc limit 1)
      or (select true from waggle.dead_letter d
          where d.partition_id = j.partition_id and d.record_offset = j.record_offset and d.group_name = r.group_name limit 1)
      or (select true from waggle.replay y
          where y.partition_id = j.partition_id and y.group_name = r.group_name
            and y.record_offset between j.record_offset and j.record_offset
          order by y.record_offset limit 1)
  ) as needed
  from waggle.replayed_job r
  where r.expires_at >= coalesce(($2::jsonb ->> 'copies')::timestamptz, '-infinity') and r.expires_at <= now()
  order by r.expires_at limit $1::int for update of r skip locked
), kept as (
  update waggle.replayed_job set expires_at = now() + interval '1 day' where ctid = any (array(select place from due where needed))
), deleted as (
  delete from waggle.replayed_job where ctid = any (array(select place from due where not needed))
)
select 'copies', count(*), to_jsonb(max(expires_at)) from due
