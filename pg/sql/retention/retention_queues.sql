-- Retention.Run: the queues of the partitions after $1, a page of $2, and of the partitions $3, whose options may ask for
-- retention. Go decides what the options mean. Locks nothing.
select q.id, q.tenant, q.name, q.version, q.options
from (
  (select p.queue_id from waggle.partition p where p.id > $1::bigint order by p.id limit $2::int)
  union
  select (select p.queue_id from waggle.partition p where p.id = l.id) from unnest($3::bigint[]) as l (id)
) page
cross join lateral (select * from waggle.queue q where q.id = page.queue_id limit 1) q
where (q.options -> 'retentionEnabled' = 'true'::jsonb
       or coalesce(q.options -> 'maxWaitTimeSeconds', '0'::jsonb) not in ('0'::jsonb, 'null'::jsonb))
