-- OpenView.Errors: the last errors in the rows $2 of group $1. Needs schema step 16. Locks nothing.
select o.id, o.last_error
from waggle.open_message o
where o.group_id = $1 and o.id = any ($2::bigint[])
