-- Migration.EachQueue: all queues, with the record formats that they write and that a reader has to know. Locks nothing.
-- scans queue: a migration command checks the whole installation
select tenant, name, write_format, read_floor from waggle.queue
order by tenant, name
