-- Lock, first: locks the queues $1 in the order of their IDs. That keeps them from being deleted, and from getting a group with key
-- or message delivery.
select q.id from waggle.queue q where q.id = any ($1::bigint[]) order by q.id for no key update
