-- ConfigureGroup, under the lock of group $1: whether it has a cancelled message that is open or unread.
select exists (select from waggle.open_message m where m.group_id = $1 and m.cancelled)
    or exists (select from waggle.cancelled_message m
               join waggle.partition p on p.id = m.partition_id
               left join waggle.cursor c on c.partition_id = m.partition_id and c.group_id = $1
               where m.group_id = $1 and m.record_offset > greatest(c.committed, c.attempt_offset, -1))
