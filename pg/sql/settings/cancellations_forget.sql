-- SeekGroup and DeleteGroup, under the lock of group $1: deletes its cancellations in the partitions after name $2, or from it if
-- $3, up to name $4 (null for all).
delete from waggle.cancelled_message m
using waggle.partition p
where m.group_id = $1 and p.id = m.partition_id
  and p.name >= $2::text and (p.name <> $2::text or $3::boolean) and ($4::text is null or p.name <= $4::text)
