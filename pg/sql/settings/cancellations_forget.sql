-- SeekGroup and DeleteGroup, under the lock of group $1: deletes its cancellations in the partitions after name $2, or from it if
-- $3, up to name $4 (null for all).
with places as materialized (
  select $1::bigint as group_id, p.id from waggle.partition p
  where p.queue_id = (select g.queue_id from waggle.consumer_group g where g.id = $1)
    and p.name >= $2::text and (p.name <> $2::text or $3::boolean) and ($4::text is null or p.name <= $4::text)
    and exists (select from waggle.cancelled_message m where m.group_id = $1)
)
delete from waggle.cancelled_message m using places p where m.group_id = any (array[p.group_id]) and m.partition_id = p.id
