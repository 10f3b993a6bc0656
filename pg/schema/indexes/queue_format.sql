-- For the job records: finds the highest record format in use.
create index concurrently if not exists queue_format on waggle.queue (read_floor) where read_floor > 1
