-- ListCancelled: up to $5 cancelled messages that group $1 has not passed, in partition $2, or in all for 0, from offset $4 of
-- partition $3 on. They are unread, or were cancelled during a lease. Locks nothing.
(select m.partition_id, m.record_offset
 from waggle.cancelled_message m
 cross join lateral (select from waggle.partition p where p.id = m.partition_id limit 1) p
 left join lateral (select * from waggle.cursor c where c.partition_id = m.partition_id and c.group_id = m.group_id limit 1) c on true
 left join lateral (select * from waggle.log_start f where f.partition_id = m.partition_id limit 1) f on true
 where m.group_id = $1 and $2::bigint in (0, m.partition_id) and (m.partition_id, m.record_offset) >= ($3::bigint, $4::bigint)
   and m.record_offset >= greatest(c.committed + 1, c.attempt_offset + 1, f.live_offset, 0)
 order by 1, 2 limit $5::int)
union
select o.partition_id, o.first_offset + n
from waggle.open_message o
cross join generate_series(0, 63) n
where o.group_id = $1 and o.cancelled and o.members & (1::bigint << n) <> 0
  and $2::bigint in (0, o.partition_id) and (o.partition_id, o.first_offset + n) >= ($3::bigint, $4::bigint)
order by 1, 2 limit $5::int
