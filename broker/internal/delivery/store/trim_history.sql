-- QueueHistory, under lock_group.sql: of the rows of group $1 that hold only the message at (partition $2, offset $3), deletes all
-- but the last $4.
delete from waggle.message_history
where ctid = any (array(
  select h.ctid from unnest($2::bigint[], $3::bigint[]) as i (partition_id, record_offset)
  cross join lateral (
    select h.ctid from waggle.message_history h
    where h.group_id = $1 and h.partition_id = i.partition_id and h.first_offset = i.record_offset - i.record_offset % 64
      and h.ordinal > 0 and h.members = 1::bigint << (i.record_offset % 64)::int
    order by h.ordinal desc offset $4::int
  ) h))
