-- DueReplays: whether group $2 of queue $1, which uses partition delivery, has replays, and up to $6 partitions whose first replay is
-- due and whose cursor is free or holds lease $5. $3 is the group's ID, and $4 limits the partitions unless it is null. Locks nothing.
select exists (select from waggle.replay r where r.queue_id = $1 and r.group_name = $2),
       array(
         select r.partition_id
         from waggle.replay r
         where r.queue_id = $1 and r.group_name = $2 and r.due_at <= statement_timestamp()
           and ($4::bigint[] is null or r.partition_id = any ($4))
           and (select c.lease is null or c.lease = $5 or c.lease_expires_at <= clock_timestamp()
                from waggle.cursor c where c.partition_id = r.partition_id and c.group_id = $3)
         order by r.due_at, r.id
         limit $6)
