-- OpenView.Errors: the last errors in the rows $2 of group $1. Locks nothing.
select o.id, o.last_error
from unnest($2::bigint[]) as i (id)
cross join lateral (select o.id, o.last_error from waggle.open_message o where o.group_id = $1 and o.id = i.id limit 1) o
