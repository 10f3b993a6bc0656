-- Statistics.Pass, and Partitions.Clean: whoever changes the counters of a partition locks their
-- rows first, in id order, in a statement of its own: only the next one sees what this one waited for.
-- Each row is read from the end of its index entries, which passes over the versions that an old snapshot keeps.
select s.partition_id
from (select distinct i.id from unnest($1::bigint[]) as i (id) order by i.id) i
cross join lateral (
  select s.partition_id from waggle.partition_stat s where s.partition_id >= i.id and s.partition_id <= i.id
  order by s.partition_id desc limit 1 for update
) s
