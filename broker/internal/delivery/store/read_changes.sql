-- Lock: the changes of group $1 from version $2 on. Locks nothing.
select c.version, c.token, c.last_id, c.deleted
from waggle.open_message_change c
where c.group_id = $1 and c.version >= $2
order by c.version
