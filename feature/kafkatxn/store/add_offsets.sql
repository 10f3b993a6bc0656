-- AddOffsets, under lock.sql and the group's fence: stores offsets of group $2 for the transaction of $1, where the group has a cursor.
-- Returns the partition's ID for each in order, or 0 without a cursor.
--
-- Each leader epoch $7 is the next_offset of a second row, whose queue ID is negated. Release 0.5.0 takes that row for an offset in a
-- deleted topic, so it can commit the transaction.
with wanted as materialized (
  select i.*, (
    select p.id
    from (select g.id from waggle.consumer_group g where g.queue_id = i.queue_id and g.name = $2 limit 1) g
    cross join (select p.id from waggle.partition p where p.queue_id = i.queue_id and p.name = i.number::text limit 1) p
    cross join lateral (
      select from waggle.cursor c where c.partition_id = p.id and c.group_id between g.id and g.id order by c.group_id desc limit 1
    ) c
    where g.id > 0) as partition_id
  from unnest($3::bigint[], $4::int[], $5::bigint[], $6::bytea[], $7::int[])
    with ordinality as i (queue_id, number, next, metadata, epoch, n)
), stored as (
  insert into waggle.kafka_transaction_offset (transaction_id, group_name, queue_id, number, next_offset, metadata)
  select $1::uuid, $2::text, w.queue_id, w.number, w.next, w.metadata from wanted w where w.partition_id is not null
  union all
  select $1::uuid, $2::text, -w.queue_id, w.number, w.epoch, '' from wanted w where w.partition_id is not null
  on conflict (transaction_id, group_name, queue_id, number) do update
  set next_offset = excluded.next_offset, metadata = excluded.metadata
)
select coalesce(w.partition_id, 0) from wanted w order by w.n
