-- Due: up to $4 queues whose marker is wrong, or that must drop messages, in that order and otherwise at random. Nothing is
-- dropped while the job retention is switched off. $1 to $3 are queuesize.Weights. Locks nothing.
-- suspended_bytes has no table name, so that it is 0 before its migration.
-- $5 has the IDs of the queues to read, or is null for all.
-- scans queue: only without $5, and its index holds only the queues with a limit
select q.id, q.tenant, q.name, q.version, q.options, z.stored
from (
  select * from waggle.queue where $5::bigint[] is null
  union all
  select q.* from (select distinct unnest($5) as id) l, lateral (select * from waggle.queue q where q.id = l.id limit 1) q
) q
cross join (select 0::bigint as suspended_bytes) absent
cross join lateral (select s.bytes + suspended_bytes as bytes, s.segments, s.messages from waggle.queue_stat s
                    where s.queue_id = q.id limit 1) s
cross join lateral (
  select floor($1::float8 * (s.bytes + $2::bigint * s.segments + $3::bigint * s.messages))::bigint as stored,
         case when jsonb_typeof(q.options -> 'maxBytes') = 'number' then (q.options -> 'maxBytes')::numeric end as max_bytes,
         q.options @> '{"whenFull": "dropOldest"}' as drops
) z
where q.options ? 'maxBytes' and z.max_bytes > 0 and case
  when z.drops then z.stored > z.max_bytes and not exists (select from waggle.job j where j.name = 'retention' and not j.enabled)
  when z.stored >= z.max_bytes then (q.options -> 'fullAt' >= q.options -> 'maxBytes') is not true
  else q.options ? 'fullAt' end
order by z.drops, random()
limit $4::int
