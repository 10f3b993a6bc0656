-- QueueHistory, under lock_group.sql: adds rows to the history of group $1 at time $2. A negative ordinal in $5 replaces a row of
-- progress. The other rows follow the last of their span, in the order given.
insert into waggle.message_history (group_id, recorded_at, partition_id, first_offset, ordinal, members, started_at, ended_at,
                                    attempt, sealed, outcome, state, hashes, body)
select $1::bigint, $2::timestamptz, i.partition_id, i.first_offset,
       case when i.ordinal < 0 then i.ordinal else i.ord + greatest(0, (
         select h.ordinal from waggle.message_history h
         where h.group_id = $1 and h.partition_id = i.partition_id and h.first_offset = i.first_offset
         order by h.ordinal desc limit 1)) end,
       i.members, i.started_at, i.ended_at, i.attempt, i.sealed, i.outcome, i.state, i.hashes, i.body
from unnest($3::bigint[], $4::bigint[], $5::bigint[], $6::bigint[], $7::timestamptz[], $8::timestamptz[], $9::int[], $10::boolean[],
            $11::text[], $12::text[], $13::bytea[], $14::bytea[])
  with ordinality as i (partition_id, first_offset, ordinal, members, started_at, ended_at, attempt, sealed, outcome, state, hashes,
                        body, ord)
on conflict (group_id, partition_id, first_offset, ordinal) do update
set recorded_at = excluded.recorded_at, sealed = excluded.sealed, body = excluded.body
