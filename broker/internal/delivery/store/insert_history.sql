-- QueueHistory, under lock_group.sql: adds rows to the history of group $1 at time $2. A negative ordinal in $5 replaces a row of
-- progress. The other rows follow the last of their span, in the order given.
-- If $2 is null, it follows direct_ack.sql: it writes only if that has just made the change with token $15, and the attempts end now.
insert into waggle.message_history (group_id, recorded_at, partition_id, first_offset, ordinal, members, started_at, ended_at,
                                    attempt, sealed, outcome, state, hashes, body)
select $1::bigint, coalesce($2::timestamptz, statement_timestamp()), i.partition_id, i.first_offset,
       case when i.ordinal < 0 then i.ordinal else i.ord + greatest(0, (
         select h.ordinal from waggle.message_history h
         where h.group_id = $1 and h.partition_id = i.partition_id and h.first_offset = i.first_offset
         order by h.ordinal desc limit 1)) end,
       i.members, i.started_at, case when $2 is null then statement_timestamp() else i.ended_at end,
       i.attempt, i.sealed, i.outcome, i.state, i.hashes, i.body
from unnest($3::bigint[], $4::bigint[], $5::bigint[], $6::bigint[], $7::timestamptz[], $8::timestamptz[], $9::int[], $10::boolean[],
            $11::text[], $12::text[], $13::bytea[], $14::bytea[])
  with ordinality as i (partition_id, first_offset, ordinal, members, started_at, ended_at, attempt, sealed, outcome, state, hashes,
                        body, ord)
where $2 is not null or current_setting('waggle.acked', true) = $15::bigint::text
on conflict (group_id, partition_id, first_offset, ordinal) do update
set recorded_at = excluded.recorded_at, sealed = excluded.sealed, body = excluded.body
