-- ListPartitions: notes the heads of the next $2 partitions of the queue of index $1, and returns their number.
with page as materialized (
  select p.id, p.name
  from waggle.compaction_index x
  cross join lateral (
    select p.id, p.name from waggle.partition p
    where p.queue_id = x.queue_id and p.name >= coalesce(x.listed_name, '') and p.name is distinct from x.listed_name
    order by p.name limit $2::int
  ) p
  where x.id = $1::bigint
), noted as (
  insert into waggle.compaction_partition as c (index_id, partition_id, head)
  select $1, p.id, n.head
  from page p
  cross join lateral (
    select s.base_offset + s.count as head from waggle.segment s where s.partition_id = p.id order by s.base_offset desc limit 1
  ) n
  on conflict (index_id, partition_id) do update set head = excluded.head where c.head < excluded.head
)
update waggle.compaction_index x
set listed = n.partitions < $2, listed_name = coalesce(n.last, x.listed_name)
from (select count(*) as partitions, max(p.name) as last from page p) n
where x.id = $1
returning n.partitions
