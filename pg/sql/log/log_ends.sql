-- LogEnds: the IDs, lowest retained offset and next offset of each partition (tenant $1, queue $2, name $3). A missing
-- queue has no row, and a missing partition is empty. Locks nothing.
select i.ord::int - 1, q.id, coalesce(p.id, 0), coalesce(l.live_offset, 0), coalesce(n.next, 0)
from unnest($1::uuid[], $2::text[], $3::text[]) with ordinality as i (tenant, queue, partition, ord)
cross join lateral (
  select q.id from waggle.queue q where q.tenant = any (array[i.tenant]) and q.name = i.queue order by q.tenant limit 1
) q
left join lateral (select p.id from waggle.partition p where p.queue_id = q.id and p.name = i.partition limit 1) p on true
left join lateral (select l.live_offset from waggle.log_start l where l.partition_id = p.id limit 1) l on true
left join lateral (
  select s.base_offset + s.count as next from waggle.segment s where s.partition_id = p.id order by s.base_offset desc limit 1
) n on true
