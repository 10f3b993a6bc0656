-- QueueResume, under lock_group.sql: makes the replay of group $2 at offset $4 of partition $3 in queue $1 due, without failures. It is
-- not an open message.
with resumed as (
  update waggle.replay
  set failures = 0, due_at = case when due_at = 'infinity' then statement_timestamp() else due_at end,
      replayed_at = case when due_at = 'infinity' then statement_timestamp() else replayed_at end
  where ctid = (select r.ctid from waggle.replay r where r.partition_id = $3 and r.group_name = $2 and r.record_offset between $4 and $4
                order by r.record_offset desc limit 1)
)
insert into waggle.setting (name, value) values (format('change:%20s:%s', pg_current_xact_id(), $1::bigint), 'null') on conflict do nothing
