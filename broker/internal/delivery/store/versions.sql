-- Versions: the version of the last change of each of the groups $1, in their order. Locks nothing.
select coalesce((select c.version from waggle.open_message_change c where c.group_id = i.id order by c.version desc limit 1), 0)
from unnest($1::bigint[]) with ordinality as i (id, ord)
order by i.ord
