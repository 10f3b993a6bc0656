-- ReadReplays: those of the replays $1 that still exist, in that order. It ends early, but not before its first row,
-- where payloads would exceed $2 bytes. Locks nothing.
select s.queue_id, s.partition_id, s.record_offset, s.replayed_at, s.pushed_at, s.payload, s.sealed
from (
  select r.*, sum(octet_length(r.payload)) over (order by i.ord) - octet_length(r.payload) as before
  from unnest($1::bigint[]) with ordinality as i (id, ord)
  cross join lateral (select * from waggle.replay r where r.id between i.id and i.id order by r.id limit 1) r
) s
where s.before < $2::bigint
