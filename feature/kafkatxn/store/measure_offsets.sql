-- AddOffsets: the size of the pending offsets of $1, with 64 bytes for each besides its texts.
select coalesce(sum(64 + octet_length(o.group_name) + length(o.metadata)) filter (where o.queue_id > 0), 0)
from waggle.kafka_transaction_offset o where o.transaction_id = $1
