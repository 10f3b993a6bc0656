-- HasGroups: whether queue $1 has a group with key or message delivery. Locks nothing.
select exists (select from waggle.consumer_group g where g.queue_id = $1 and g.id < 0)
