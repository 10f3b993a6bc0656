-- AckTx.SettleReplay, under the cursor's lock: deletes replay $1, and makes the next one of its partition due. With the error $2 it
-- becomes a dead letter again, after $3 failures that were retried; that replaces an older dead letter of the record, as in bury.sql.
with taken as (
  delete from waggle.replay
  where ctid = (select n.ctid from waggle.replay n where n.id between $1 and $1 order by n.id desc limit 1)
  returning *
), promoted as (
  update waggle.replay set due_at = clock_timestamp()
  where ctid = (select (select r.ctid from waggle.replay r
                        where r.partition_id = any (array[t.partition_id]) and r.group_name = t.group_name and r.id > t.id
                        order by r.partition_id, r.id limit 1)
                from taken t)
), replaced as (
  delete from waggle.dead_letter d
  where $2::bytea is not null and d.ctid = any (array(
    select o.ctid from taken t
    cross join lateral (
      select o.ctid from waggle.dead_letter o
      where o.partition_id = t.partition_id and o.record_offset between t.record_offset and t.record_offset
        and o.group_name = t.group_name
      order by o.record_offset
    ) o))
  returning d.id
)
insert into waggle.dead_letter (queue_id, partition_id, group_name, record_offset, message_id, transaction_id, producer_sub, payload,
                                sealed, pushed_at, error, retry_count)
select t.queue_id, t.partition_id, t.group_name, t.record_offset, t.message_id, t.transaction_id, t.producer_sub, t.payload,
       t.sealed, t.pushed_at, $2, $3
from taken t
where $2::bytea is not null and (select count(*) from replaced) >= 0 -- the older one must be gone first
