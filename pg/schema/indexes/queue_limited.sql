-- For size limits: finds the queues that have one.
create index concurrently if not exists queue_limited on waggle.queue (id) where options ? 'maxBytes'
