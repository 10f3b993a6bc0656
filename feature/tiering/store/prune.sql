-- Prune: among the $2 progress rows after partition $1, deletes those of deleted partitions. Returns the last ID of a full
-- page, or 0.
with page as materialized (
  select t.partition_id from waggle.tier_partition t where t.partition_id > $1::bigint order by t.partition_id limit $2::int
), pruned as (
  delete from waggle.tier_partition t
  where t.partition_id = any (array(
    select g.partition_id from page g where (select p.id from waggle.partition p where p.id = g.partition_id) is null))
)
select case when count(*) = $2 then max(partition_id) else 0 end from page
