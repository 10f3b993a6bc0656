-- QueueCancelled, under lock_group.sql: cancels the unread messages of group $1 at (partition $2, offset $3).
insert into waggle.cancelled_message (group_id, partition_id, record_offset)
select $1::bigint, i.* from unnest($2::bigint[], $3::bigint[]) as i
on conflict do nothing
