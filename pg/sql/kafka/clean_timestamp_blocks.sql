-- CleanTimestampBlocks: deletes up to $1 blocks whose partition is gone, or that end before its first retained offset. The table has
-- about one row for 1,024 segments of the partitions that were searched. Locks those rows.
delete from waggle.timestamp_block where ctid = any (array(
  select b.ctid from waggle.timestamp_block b
  where not exists (select from waggle.partition p where p.id = b.partition_id offset 0)
     or b.next_offset <= (select l.live_offset from waggle.log_start l where l.partition_id = b.partition_id)
  limit $1::int))
