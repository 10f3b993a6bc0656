-- ConfigureGroup and DeleteQueue, which have locked queue $1: what its audit entry says. Locks nothing.
select q.tenant, q.name, q.options from waggle.queue q where q.id = $1::bigint
