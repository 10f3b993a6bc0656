-- Heartbeat: renews the sessions of the members ($1, $2, $3), and returns their groups' state by position. Members that are
-- unknown, or locked by another transaction, are left out. It never waits, so it needs no lock order.
with held as materialized (
  select i.n, i.tenant, i.group_name, i.id, m.instance_id, m.pending
  from unnest($1::uuid[], $2::text[], $3::text[]) with ordinality as i (tenant, group_name, id, n)
  cross join lateral (
    select m.instance_id, m.pending from waggle.kafka_member m
    where m.tenant = i.tenant and m.group_name = i.group_name and m.id = i.id
    for no key update skip locked
  ) m
), renewed as (
  update waggle.kafka_member m set seen_at = clock_timestamp()
  from held h
  where m.tenant = h.tenant and m.group_name = h.group_name and m.id = h.id and not h.pending
)
select h.n - 1, g.phase, g.generation, g.check_at <= clock_timestamp(), h.instance_id, h.pending
from held h
cross join lateral (select * from waggle.kafka_group g where g.tenant = h.tenant and g.name = h.group_name limit 1) g
