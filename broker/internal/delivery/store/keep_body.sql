-- QueueBody, under lock_group.sql: stores the open message at offset $4 of partition $3, which is job $2 of queue $1 in group $5, as a replay
-- that is open. After a seek, the job can also be suspended, or be the dead letter with the error $12 that a seek has made of it.
with revived as (
  delete from waggle.dead_letter
  where ctid = (select d.ctid from waggle.dead_letter d
                where d.partition_id = $3 and d.record_offset between $4 and $4 and d.group_name = $5 and (d.error = $12) is true
                order by d.record_offset limit 1 for update skip locked)
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), $1::bigint), 'null' on conflict do nothing
)
insert into waggle.replay (queue_id, job, partition_id, record_offset, group_name, message_id, transaction_id, producer_sub, payload,
                           sealed, pushed_at, error, retry_count, task, key_hash, transaction_hash, attempts, wakes_at, replayed_at)
values ($1::bigint, $2::uuid, $3::bigint, $4::bigint, $5::text, $6::uuid, $7::text, nullif($8::text, ''), $9::bytea,
        $10::boolean, $11::timestamptz, $12::bytea, $13::int, $14::text, $15::bigint, $16::bigint, $17::int,
        statement_timestamp(), statement_timestamp())
on conflict (partition_id, group_name, record_offset) do update
set job = excluded.job, payload = excluded.payload, sealed = excluded.sealed, task = excluded.task,
    transaction_hash = excluded.transaction_hash, wakes_at = excluded.wakes_at, due_at = null
