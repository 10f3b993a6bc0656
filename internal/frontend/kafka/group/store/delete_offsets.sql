-- Tx.DeleteOffsets, under delete_offsets_queues.sql: deletes the cursors of group $2 in tenant $1's partitions ($3, $4), which it
-- locks in partition order. Marks the partitions for the statistics. Answers how many each topic has lost.
with held as materialized (
  select c.id, c.partition_id, i.topic
  from unnest($3::text[], $4::int[]) as i (topic, number)
  join waggle.queue q on q.tenant = $1 and q.name = i.topic
  join waggle.consumer_group g on g.queue_id = q.id and g.name = $2 and g.id > 0
  join waggle.partition p on p.queue_id = q.id and p.name = i.number::text
  join waggle.cursor c on c.partition_id = p.id and c.group_id = g.id
  order by c.partition_id for update of c
), told as (
  insert into waggle.touched (partition_id) select h.partition_id from held h
), deleted as (
  delete from waggle.cursor c using held h where c.id = h.id
)
select h.topic, count(*) from held h group by h.topic
