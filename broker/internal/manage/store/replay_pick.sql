-- PickReplayable: the oldest $7 of the dead letters that replay_count.sql counts. With $6, those that their own group can receive come
-- alone. Runs at any schema step. Locks nothing.
select d.id
from (
  (select * from waggle.dead_letter where queue_id = $1 and $2::text is null order by failed_at, id)
  union all
  (select * from waggle.dead_letter where queue_id = $1 and group_name = $2 order by failed_at, id)
) d
where position($3::bytea in d.error) > 0
  and d.failed_at >= coalesce($4::timestamptz, '-infinity') and d.failed_at < coalesce($5::timestamptz, 'infinity')
  and (not $6::boolean or d.record_offset >= 0 and (
    select true from waggle.consumer_group g
    cross join lateral (
      select from waggle.cursor c where c.partition_id = d.partition_id and c.group_id between g.id and g.id
      order by c.group_id desc limit 1
    ) c
    where g.queue_id = d.queue_id and g.name = d.group_name))
order by d.failed_at, d.id
limit $7
