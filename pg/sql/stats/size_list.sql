-- QueueSizes: the queue $5 of tenant $4, or else $7 queues: first those that have reached the share $6 of their limit, then the
-- largest. $1 to $3 are queuesize.Weights. Locks nothing.
-- suspended_bytes has no table name, so that it is 0 before its migration. It is kept only for a queue with a limit.
-- $8 has the IDs of the queues to read, or is null for all.
-- scans queue: without a name it ranks all queues
-- scans queue_stat: likewise
select q.id, q.tenant::text, q.name, q.options, z.stored, coalesce(q.messages, 0),
       floor($1::float8 * u.bytes)::bigint
from (
  select q.*, s.bytes, s.segments, s.messages from waggle.queue q
  left join lateral (select * from waggle.queue_stat s where s.queue_id = q.id limit 1) s on true
  where tenant = $4::uuid and name = $5::text
  union all
  select q.*, s.bytes, s.segments, s.messages from waggle.queue q
  left join waggle.queue_stat s on s.queue_id = q.id
  where $5::text is null and $8::bigint[] is null
  union all
  select q.*, s.bytes, s.segments, s.messages from unnest($8) as l (id)
  cross join lateral (select * from waggle.queue q where q.id = l.id limit 1) q
  left join lateral (select * from waggle.queue_stat s where s.queue_id = q.id limit 1) s on true
) q
cross join lateral (
  select coalesce(case when q.options -> 'maxBytes' > '0'
                  then (select suspended_bytes from waggle.queue_stat where queue_id = q.id) end, 0) as bytes
  from (select 0::bigint as suspended_bytes) absent
) u
cross join lateral (
  select coalesce(floor($1::float8 * (q.bytes + u.bytes + $2::bigint * q.segments + $3::bigint * q.messages))::bigint, 0) as stored,
         case when jsonb_typeof(q.options -> 'maxBytes') = 'number' then (q.options -> 'maxBytes')::numeric end as max_bytes
) z
order by (z.stored >= $6::float8 * z.max_bytes and not q.options @> '{"whenFull": "dropOldest"}') is true desc, z.stored desc, q.id
limit $7::int
