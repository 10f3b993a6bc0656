-- Write: the live members of the Kafka groups ($1, $2), once for each topic that they subscribe to, up to $3 rows.
-- A subscription has a version of 2 bytes, the number of topics in 4, and each topic after its length in 2. Locks nothing.
select q.id, g.name, m.id, left(m.host, 200), left(m.client_id, 200), greatest(now() - m.seen_at, interval '0')
from unnest($1::uuid[], $2::text[]) as i (tenant, name)
cross join lateral (
  select m.id, m.host, m.client_id, m.seen_at, m.metadata[1] as subscription from waggle.kafka_member m
  where m.tenant = i.tenant and m.group_name = i.name and not m.pending and m.seen_at + m.session_timeout > now()
  offset 0
) m
cross join lateral (
  with recursive topics (remaining, next, name) as (
    select least(('x' || encode(substr(m.subscription, 3, 4), 'hex'))::bit(32)::int, $3::int), 7, null::bytea
    union all
    select t.remaining - 1, t.next + 2 + n.length, substr(m.subscription, t.next + 2, n.length)
    from topics t, lateral (select ('x' || encode(substr(m.subscription, t.next, 2), 'hex'))::bit(16)::int as length) n
    where t.remaining > 0 and n.length > 0
  )
  select encode(name, 'escape') as name from topics where name is not null
) t
cross join lateral (
  select q.id from waggle.queue q
  where q.name = t.name and q.tenant = any (array[i.tenant]) and q.options @> '{"kafka": true}' order by q.tenant offset 0
) q
cross join lateral (select g.id, g.name from waggle.consumer_group g where g.queue_id = q.id and g.name = i.name limit 1) g
where g.id > 0
limit $3
