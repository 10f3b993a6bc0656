-- MessagePartitions: up to $6 partitions of tenant $1, of the queue $2, partition $3, namespace $4 and task $5 where
-- given. Locks nothing.
-- $7 limits the queues; see grant.Inspectable.
select p.id
from (select * from waggle.queue where name = $2::text
      union all select * from waggle.queue where $2::text is null) q
cross join lateral (
  select p.id from waggle.partition p where p.queue_id = q.id and p.name = $3::text
  union all
  (select p.id from waggle.partition p where p.queue_id = q.id and $3::text is null order by p.name limit $6)
) p
where q.tenant = $1
  and ($4::text is null or q.namespace = $4) and ($5::text is null or q.task = $5)
  and ($7::text[] is null or q.name like any ($7))
limit $6
