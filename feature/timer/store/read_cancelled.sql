-- ReadCancelled: the cancelled timer of group $1 with the key ($2, $3). Locks nothing.
select h.group_id, encode(int8send(h.first_offset) || int8send(h.ordinal), 'hex')::uuid, substring(h.body from 2),
       get_byte(h.body, 0) = 1, h.sealed
from waggle.message_history h
where h.group_id = $1 and h.partition_id = 0 and h.first_offset = $2 and h.ordinal between $3 and $3
order by h.ordinal limit 1
