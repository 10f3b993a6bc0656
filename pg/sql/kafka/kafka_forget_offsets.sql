-- SeekGroup: forgets the exact Kafka offsets of group $2 in the partitions of queue $1 that seek_page.sql has just moved and locked,
-- which are those after name $3, or from it if $4, up to name $5. A seek counts even where it has not changed the position.
-- kafka_offset no longer counts, but stays to show that Kafka clients use the cursor.
update waggle.cursor c set kafka_committed = null, kafka_metadata = null
from waggle.partition p
where p.queue_id = $1 and p.name >= $3::text and (p.name <> $3::text or $4::boolean) and p.name <= $5::text
  and c.partition_id = p.id and c.group_id = $2 and c.kafka_committed is not null
