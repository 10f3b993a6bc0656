-- returnReplays, under replay_return_lock.sql: turns the replays of queue $1 and the groups $2 back into dead letters, and ends their
-- leases. It takes the partitions after name $3, or from it if $4, up to name $5 (null for all).
with taken as (
  delete from waggle.replay r
  where r.ctid = any (array(
    select r.ctid from unnest($2::text[]) as i (name)
    cross join lateral (
      select r.ctid, r.partition_id from waggle.replay r where r.queue_id = $1 and r.group_name = i.name order by r.due_at
    ) r
    cross join lateral (select p.name from waggle.partition p where p.id = r.partition_id limit 1) p
    where p.name >= $3::text and (p.name <> $3::text or $4::boolean) and ($5::text is null or p.name <= $5::text)))
  returning r.*
), places as materialized (
  select distinct t.partition_id, g.id as group_id, t.lease
  from taken t
  cross join lateral (select g.id from waggle.consumer_group g where g.queue_id = $1 and g.name = t.group_name limit 1) g
), released as (
  update waggle.cursor c set lease = null, lease_expires_at = null, batch_end = null
  from places i where c.partition_id = i.partition_id and c.group_id = i.group_id and c.lease = i.lease
), closed as (
  delete from waggle.open_message m
  where m.group_id = any (array(select distinct group_id from places)) and m.replayed
    and ((m.group_id, m.partition_id) in (select group_id, partition_id from places)) is true
)
insert into waggle.dead_letter (queue_id, partition_id, group_name, record_offset, message_id, transaction_id, producer_sub, payload,
                                sealed, pushed_at, error, retry_count)
select t.queue_id, t.partition_id, t.group_name, t.record_offset, t.message_id, t.transaction_id, t.producer_sub, t.payload,
       t.sealed, t.pushed_at, t.error, t.retry_count
from taken t
where (select true from waggle.dead_letter d
       where d.partition_id = t.partition_id and d.record_offset between t.record_offset and t.record_offset
         and d.group_name = t.group_name
       order by d.record_offset limit 1) is null
order by t.id
