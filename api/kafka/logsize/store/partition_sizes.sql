-- Sizes: the bytes that each of the partitions ($2, $3) of tenant $1 retains, in that order. A partition that has no row or has not
-- been counted yet is empty. Reads no segment, and locks nothing.
select coalesce((
  select greatest(k.bytes - k.gone_bytes, 0)
  from (select q.id from waggle.queue q where q.tenant = $1 and q.name = i.topic limit 1) q
  cross join lateral (select p.id from waggle.partition p where p.queue_id = q.id and p.name = i.number::text limit 1) p
  cross join lateral (select * from waggle.partition_stat k where k.partition_id = p.id limit 1) k
  where k.segments > k.gone_segments), 0)
from unnest($2::text[], $3::int[]) with ordinality as i (topic, number, n)
order by i.n
