-- ReadHistory: the progress and the last $5 other rows of group $1 for the message at offset $3 + $4 of partition $2. A body
-- over $6 bytes is not loaded, except the last row's with $7 or for a failure. Locks nothing.
select h.ordinal < 0, h.members, h.attempt, h.started_at, h.ended_at, h.outcome, h.state, h.sealed, h.is_omitted,
       case when not h.is_omitted then h.body end
from waggle.consumer_group g
cross join lateral (
  (select h.*, false as is_omitted from waggle.message_history h
   where h.group_id = g.id and h.partition_id = $2 and h.first_offset = $3 and h.ordinal between -1 - $4::int and -1 - $4::int
   order by h.ordinal desc limit 1)
  union all (
    select h.*, octet_length(h.body) > $6::int
                and (row_number() over (order by h.ordinal desc) > 1 or not $7::boolean and h.state = 'completed')
    from waggle.message_history h
    where h.group_id = g.id and h.partition_id = $2 and h.first_offset = $3 and h.ordinal > 0
      and h.members & (1::bigint << $4::int) <> 0
    order by h.ordinal desc limit $5::int)
) h
where g.id = $1 and h.recorded_at > now() - g.history_seconds * interval '1 second'
order by h.ordinal
