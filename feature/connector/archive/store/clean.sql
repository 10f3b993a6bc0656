-- Clean: removes up to $1 rows of deleted partitions, whose IDs are never used again. It visits a page of the partitions that
-- have any. $2 and the result are those of package sweep. Skips locked rows.
with recursive partitions as (
  (select partition_id from waggle.archive where partition_id > coalesce(($2::jsonb ->> 'after')::bigint, -9223372036854775807)
   order by partition_id limit 1)
  union all
  select n.partition_id from partitions p,
  lateral (select partition_id from waggle.archive where partition_id > p.partition_id order by partition_id limit 1) n
), page as materialized (
  select partition_id from partitions limit 500
), deleted as (
  delete from waggle.archive
  where ctid = any (array(
    select a.ctid from page g,
    lateral (select ctid from waggle.archive where partition_id = g.partition_id limit $1::int for update skip locked) a
    where (select true from waggle.partition p where p.id = g.partition_id) is null
    limit $1::int))
  returning 1
)
select 'archives', count(*), null::jsonb from deleted
union all
select 'after', 0, case when count(*) = 500 then to_jsonb(max(partition_id)) end from page
