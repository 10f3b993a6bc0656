-- Flush, between the locks and the append: share-locks the objects that the partitions $1 are about to refer to, which keeps
-- them from being marked for deletion. They have the names $2 and the IDs $3; a restore can reuse an ID, but not a name.
--
-- Returns the partitions whose object is missing, marked or locked, and takes them off the list of locked ones, so that the
-- append skips them. The last row, with the partition ID 0, only has that effect. Never waits.
with refused as materialized (
  select p.partition_id
  from unnest($1::bigint[], $2::bytea[], $3::bigint[]) as p (partition_id, name, id)
  where (select o.id = p.id and o.delete_after is null
         from waggle.object o where o.name = convert_from(p.name, 'UTF8') for share skip locked) is not true
)
select r.partition_id, true from refused r
union all
select 0, set_config('waggle.locked', array_to_string(array(
    select l from unnest(string_to_array(nullif(current_setting('waggle.locked'), ''), ',')) l
    where l::bigint <> all (c.partitions)), ','), true) is null
from (select array_agg(r.partition_id) as partitions from refused r) c
where c.partitions is not null
