-- CheckWritable and CheckFlushWritable. Inserts nothing and writes no WAL, but fails like an append in a read-only session or
-- without the privilege. Takes ROW EXCLUSIVE on segment.
insert into waggle.segment (partition_id) select 0 where false
