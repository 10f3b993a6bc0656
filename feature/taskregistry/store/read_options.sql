-- ReadOptions: the options of the queues $1. Locks nothing.
select q.options from waggle.queue q where q.id = any ($1::bigint[])
