-- Due: up to $4 queues whose marker is wrong, or that must drop messages, in that order and otherwise at random. Nothing is
-- dropped while the job retention is switched off. $1 to $3 are queuesize.Weights. Locks nothing.
select q.id, q.tenant, q.name, q.version, q.options, z.stored
from waggle.queue q
join waggle.queue_stat s on s.queue_id = q.id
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
