-- Tx.DeleteOffsets, under delete_offsets_queues.sql: deletes the cursors of group $1 in the partitions ($2, $3), which it locks in
-- partition order. Marks the partitions for the statistics.
with held as materialized (
  select c.id, c.partition_id
  from unnest($2::bigint[], $3::int[]) as i (queue_id, number)
  join waggle.consumer_group g on g.queue_id = i.queue_id and g.name = $1 and g.id > 0
  join waggle.partition p on p.queue_id = i.queue_id and p.name = i.number::text
  join waggle.cursor c on c.partition_id = p.id and c.group_id = g.id
  order by c.partition_id for update of c
), told as (
  insert into waggle.touched (partition_id) select h.partition_id from held h
)
delete from waggle.cursor c using held h where c.id = h.id
