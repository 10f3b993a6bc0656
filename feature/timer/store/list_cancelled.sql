-- ListCancelled: the newest $4 cancelled timers of the groups $1 whose key is below ($2, $3). The page ends early, but not before
-- its first row, where contents would exceed $5 bytes. Locks nothing.
with newest as materialized (
  select h.* from unnest($1::bigint[]) as g (id)
  cross join lateral (
    select h.ctid as place, h.first_offset, h.ordinal, octet_length(h.body) as size from waggle.message_history h
    where h.group_id = g.id and h.partition_id = 0 and (h.first_offset, h.ordinal) < ($2::bigint, $3::bigint)
    order by h.first_offset desc, h.ordinal desc limit $4::int
  ) h
  order by h.first_offset desc, h.ordinal desc limit $4::int
), sized as (
  select n.*, sum(n.size) over (order by n.first_offset desc, n.ordinal desc) - n.size as before from newest n
)
select h.group_id, encode(int8send(h.first_offset) || int8send(h.ordinal), 'hex')::uuid, substring(h.body from 2),
       get_byte(h.body, 0) = 1, h.sealed
from sized s
cross join lateral (select * from waggle.message_history h where h.ctid = s.place limit 1) h
where s.before < $5::bigint
order by s.first_offset desc, s.ordinal desc
