-- AckSet: writes what was decided under the lock of ack_cursor.sql.
update waggle.cursor
set committed = $2,
    batch_end = case when $3 then null else batch_end end,
    lease = case when $3 then null else lease end,
    lease_expires_at = case when $3 then null
                            when lease = '00000000-0000-0000-0000-000000000000' and committed < $2 then now() -- a retry delay ends with its message
                            else lease_expires_at end,
    retry = $4
where ctid = (select n.ctid from waggle.cursor n where n.id >= $1 and n.id <= $1 order by n.id desc limit 1)
