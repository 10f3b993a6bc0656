-- For tiering: finds the queues that are tiered or may hold references.
create index concurrently if not exists queue_tiered on waggle.queue (id)
where options @> '{"everTiered": true}' or options @> '{"storage": "tiered"}'
