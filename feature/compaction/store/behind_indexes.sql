-- BehindIndexes: the indexes that have unindexed records. It skips through compaction_partition_behind from its end, where the
-- live entries are. Locks nothing.
-- scans compaction_partition: the first step takes one row from the end of the index
with recursive behind as (
  (select c.index_id from waggle.compaction_partition c where c.indexed < c.head order by c.index_id desc, c.visited_at desc limit 1)
  union all
  select n.index_id from behind b,
  lateral (select c.index_id from waggle.compaction_partition c
           where c.indexed < c.head and c.index_id < b.index_id order by c.index_id desc, c.visited_at desc limit 1) n
)
select index_id from behind
