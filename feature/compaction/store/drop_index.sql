-- DropIndex: deletes up to $2 rows of the retired index $1 from each table, or the index itself if there are none.
with keys as (
  delete from waggle.compaction_key where ctid = any (array(
    select k.ctid from waggle.compaction_key k where k.index_id = $1::bigint limit $2::int))
  returning 1
), partitions as (
  delete from waggle.compaction_partition where ctid = any (array(
    select c.ctid from waggle.compaction_partition c where c.index_id = $1 limit $2))
  returning 1
), removals as (
  delete from waggle.compaction_removal where ctid = any (array(
    select r.ctid from waggle.compaction_removal r where r.index_id = $1 limit $2))
  returning 1
), empties as (
  delete from waggle.compaction_empty where ctid = any (array(
    select e.ctid from waggle.compaction_empty e where e.index_id = $1 limit $2))
  returning 1
), deleted as (
  select (select count(*) from keys) + (select count(*) from partitions) + (select count(*) from removals)
       + (select count(*) from empties) as total
), dropped as (
  delete from waggle.compaction_index where id = $1 and (select total from deleted) = 0 returning 1
)
select total + (select count(*) from dropped) from deleted
