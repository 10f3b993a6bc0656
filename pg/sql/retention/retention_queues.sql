-- Retention.Run: the queues of the partitions after $1, a page of $2, whose options may ask for retention. Go decides what the
-- options mean. Locks nothing.
select q.id, q.tenant, q.name, q.version, q.options
from waggle.queue q
where q.id = any (array(
    select distinct p.queue_id from (select n.queue_id from waggle.partition n where n.id > $1::bigint order by n.id limit $2::int) p))
  and (q.options -> 'retentionEnabled' = 'true'::jsonb
       or coalesce(q.options -> 'maxWaitTimeSeconds', '0'::jsonb) not in ('0'::jsonb, 'null'::jsonb))
