-- QueueSettledReplays, under lock_group.sql: deletes the replays of group $1 at (partition $2, offset $3).
delete from waggle.replay
where id = any (array(
  select (select r.id from waggle.replay r where r.partition_id = i.partition_id and r.group_name = $1 and r.record_offset = i.record_offset)
  from unnest($2::bigint[], $3::bigint[]) as i (partition_id, record_offset)))
