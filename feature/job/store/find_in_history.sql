-- FindInHistory: the last message of partition $2 that has hash $3 in the history of group $1. Locks nothing.
with last_rows as (
  select h.first_offset + m.bit as record_offset, h.recorded_at
  from waggle.message_history h
  cross join lateral (
    select m.bit
    from (select b.bit, row_number() over (order by b.bit)::int - 1 as ord
          from generate_series(0, 63) as b (bit) where h.members & (1::bigint << b.bit) <> 0) m
    where substr(h.hashes, m.ord * 8 + 1, 8) = $3::bytea
  ) m
  where h.group_id = $1 and h.partition_id = $2 and position($3::bytea in h.hashes) > 0
  order by h.first_offset desc fetch first row with ties
)
select record_offset, recorded_at from last_rows order by record_offset desc limit 1
