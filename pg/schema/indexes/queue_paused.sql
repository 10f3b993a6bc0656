-- For listing the paused queues, which most dashboard pages do.
create index concurrently if not exists queue_paused on waggle.queue (tenant) where options @> '{"paused": true}'
