-- ConfigureGroup, under convert_check.sql: moves the cursors of queue $1 from group $2 to group $3. Only their position stays.
update waggle.cursor c
set group_id = $3, batch_end = null, lease = null, lease_expires_at = null, attempt_offset = -1, attempt = 0, retry = 0
from waggle.partition p
where p.queue_id = $1 and c.partition_id = p.id and c.group_id = $2
