-- MetadataLetters: up to $3 dead letters of queue $1 from id $2 on, cut after $4 bytes. Content without metadata is not returned.
-- Locks nothing.
-- scans dead_letter: the cursor of a scan is an ID, and only the primary key has that order
select id, partition_id, record_offset, group_name, sealed, case when substring(payload for 1) = '\x00'::bytea then payload end
from (
  select d.*, sum(octet_length(d.payload)) over (order by d.id) - octet_length(d.payload) as before
  from (select * from waggle.dead_letter where queue_id = $1 and id >= $2 order by id limit $3) d
) page
where before < $4 order by id
