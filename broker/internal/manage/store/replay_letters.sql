-- ReplayLetters: those of the dead letters $2 that are in queue $1, in that order. Payloads come only if they are encrypted or begin
-- with metadata, and the list ends once they exceed $3 bytes. Locks nothing.
select l.id, l.partition_id, l.group_name, l.record_offset, l.message_id, l.sealed, case when l.encoded then l.payload end
from (
  select i.ord, d.*, coalesce(sum(octet_length(d.payload)) filter (where d.encoded)
                              over (order by i.ord rows between unbounded preceding and 1 preceding), 0) as bytes_before
  from unnest($2::bigint[]) with ordinality as i (id, ord)
  cross join lateral (
    select d.*, d.sealed or substring(d.payload for 1) = '\x00'::bytea as encoded
    from waggle.dead_letter d where d.id between i.id and i.id order by d.id limit 1
  ) d
  where d.queue_id = $1
) l
where l.bytes_before < $3
order by l.ord
