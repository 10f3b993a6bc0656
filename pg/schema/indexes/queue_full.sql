-- For size limits: finds the queues that are marked as full.
create index concurrently if not exists queue_full on waggle.queue (id) where options ? 'fullAt'
