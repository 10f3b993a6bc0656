-- OpenReplays, under lock_group.sql: takes the oldest $3 replays of group $2 in queue $1 that are not open messages yet.
with taken as (
  update waggle.replay set due_at = null
  where id = any (array(
    select r.id from waggle.replay r
    where r.queue_id = $1 and r.group_name = $2 and r.due_at is not null
    order by r.due_at, r.id limit $3))
  returning id, partition_id, record_offset, key_hash, transaction_id
)
select t.partition_id, t.record_offset, t.key_hash, t.transaction_id from taken t order by t.id
