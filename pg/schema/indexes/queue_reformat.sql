-- For the job records: finds the queues whose segments must be rewritten in an earlier format.
create index concurrently if not exists queue_reformat on waggle.queue (id) where read_floor > write_format
