-- PickReplayable: the oldest $7 of the dead letters that replay_count.sql counts. With $6, those that their own group can receive come
-- alone. Runs at any schema step. Locks nothing.
select d.id from waggle.dead_letter d
where d.queue_id = $1 and ($2::text is null or d.group_name = $2) and position($3::bytea in d.error) > 0
  and d.failed_at >= coalesce($4::timestamptz, '-infinity') and d.failed_at < coalesce($5::timestamptz, 'infinity')
  and (not $6::boolean or d.record_offset >= 0 and (
    select true from waggle.consumer_group g
    join waggle.cursor c on c.partition_id = d.partition_id and c.group_id = g.id
    where g.queue_id = d.queue_id and g.name = d.group_name))
order by d.failed_at, d.id
limit $7
