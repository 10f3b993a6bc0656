-- QueuesAfter: up to $3 queues of tenant $1 whose names follow $2, by name. Locks nothing.
select q.id, q.tenant, q.name, q.namespace, q.task, q.options, q.version, q.write_format, clock_timestamp() - q.created_at
from waggle.queue q
where q.tenant = $1 and q.name > $2
order by q.name
limit $3
