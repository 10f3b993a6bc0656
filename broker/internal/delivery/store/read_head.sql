-- Load: the last change of group $1. Locks nothing.
select c.version, c.token, c.last_id from waggle.open_message_change c where c.group_id = $1 order by c.version desc limit 1
