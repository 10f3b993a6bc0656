-- QueueSettledReplays, under lock_group.sql: deletes the replays of group $1 at (partition $2, offset $3).
delete from waggle.replay
where ctid = any (array(
  select (select r.ctid from waggle.replay r
          where r.partition_id = i.partition_id and r.group_name = $1 and r.record_offset between i.record_offset and i.record_offset
          order by r.record_offset desc limit 1)
  from unnest($2::bigint[], $3::bigint[]) as i (partition_id, record_offset)))
