-- PartitionLiveness: of the $2 queues of tenant $1 with most partitions, how many partitions were written to lately, by the
-- counters of the last pass. Reads all counters of the tenant's partitions and no segment. Locks nothing.
-- $3 limits the queues; see grant.Inspectable.
select q.name, q.namespace, q.task, count(*),
       count(*) filter (where s.newest > now() - interval '1 hour'),
       count(*) filter (where s.newest > now() - interval '1 day'),
       count(*) filter (where s.newest > now() - interval '7 days'),
       count(*) filter (where p.created_at > now() - interval '1 day'),
       min(s.newest), max(s.newest), sum(s.pending)::bigint
from waggle.queue q
cross join lateral (select p.id, p.created_at from waggle.partition p where p.queue_id = q.id order by p.name offset 0) p
cross join lateral (select * from waggle.partition_stat s where s.partition_id = p.id limit 1) s
where q.tenant = $1::uuid
  and ($3::text[] is null or q.name like any ($3))
group by q.id
order by count(*) desc, q.name
limit $2::int
