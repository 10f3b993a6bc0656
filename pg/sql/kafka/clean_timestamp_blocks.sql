-- CleanTimestampBlocks: deletes up to $1 blocks whose partition is gone, or that end before its first retained offset. It visits a
-- page of the partitions that have any. $2 and the result are those of package sweep. Locks the rows that it deletes.
with recursive partitions as (
  (select partition_id from waggle.timestamp_block where partition_id > coalesce(($2::jsonb ->> 'after')::bigint, -9223372036854775807)
   order by partition_id limit 1)
  union all
  select n.partition_id from partitions p,
  lateral (select partition_id from waggle.timestamp_block where partition_id > p.partition_id order by partition_id limit 1) n
), page as materialized (
  select g.partition_id, case when (select true from waggle.partition p where p.id = g.partition_id)
    then (select l.live_offset from waggle.log_start l where l.partition_id = g.partition_id) else 9223372036854775807 end as upto
  from partitions g limit 500
), deleted as (
  delete from waggle.timestamp_block
  where ctid = any (array(
    select b.ctid from page g,
    lateral (select ctid from waggle.timestamp_block where partition_id = g.partition_id and next_offset <= g.upto limit $1::int) b
    limit $1::int))
  returning 1
)
select 'blocks', count(*), null::jsonb from deleted
union all
select 'after', 0, case when count(*) = 500 then to_jsonb(max(partition_id)) end from page
