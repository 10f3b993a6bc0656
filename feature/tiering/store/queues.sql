-- Queues: those that are tiered or may hold references, and the age of the oldest segment that tiering has not passed.
-- Locks nothing.
-- scans queue: its index holds only these queues
select q.id, q.tenant, q.name, q.options, q.write_format,
       coalesce(clock_timestamp() - (select min(t.waiting_since) from waggle.tier_partition t where t.queue_id = q.id), '0')
from waggle.queue q
where q.options @> '{"everTiered": true}' or q.options @> '{"storage": "tiered"}'
order by q.id
