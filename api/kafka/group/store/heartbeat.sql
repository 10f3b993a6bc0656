-- Heartbeat: renews the sessions of the members ($1, $2, $3), and returns their groups' state by position. Members that are
-- unknown, or locked by another transaction, are left out. It never waits, so it needs no lock order.
-- $4 says whose subscriptions are wanted.
--
-- If a group's check is due, and its only deadlines are sessions of which none has ended, the check is postponed to the
-- first of them (state.Group.NextCheck). A group that has been written since the snapshot has another check_at, and may
-- have members that the snapshot lacks.
with held as materialized (
  select i.n, i.tenant, i.group_name, i.id, m.instance_id, m.pending, m.subscription
  from unnest($1::uuid[], $2::text[], $3::text[], $4::boolean[]) with ordinality as i (tenant, group_name, id, restricted, n)
  cross join lateral (
    select m.instance_id, m.pending, case when i.restricted then m.metadata[1] end as subscription from waggle.kafka_member m
    where m.tenant = i.tenant and m.group_name = i.group_name and m.id = i.id
    for no key update skip locked
  ) m
), renewed as (
  update waggle.kafka_member m set seen_at = clock_timestamp()
  from held h
  where m.tenant = any (array[h.tenant]) and m.group_name = h.group_name and m.id = h.id and not h.pending
), quiet as materialized (
  select g.tenant, g.name, s.first_end
  from (select distinct tenant, group_name from held) h
  cross join lateral (
    select g.tenant, g.name, g.check_at from waggle.kafka_group g
    where g.tenant = h.tenant and g.name = h.group_name and g.check_at <= clock_timestamp()
      and g.phase = 'Stable' and g.deadline is null and g.not_before is null
    limit 1
  ) g
  cross join lateral (
    select min(m.seen_at + m.session_timeout) as first_end from waggle.kafka_member m
    where m.tenant = g.tenant and m.group_name = g.name
  ) s
  cross join lateral (
    select from waggle.kafka_group l
    where l.tenant = g.tenant and l.name = g.name and l.check_at = g.check_at and s.first_end > clock_timestamp()
    for no key update skip locked
  ) l
), postponed as (
  update waggle.kafka_group g set check_at = q.first_end from quiet q where g.tenant = any (array[q.tenant]) and g.name = q.name
)
select h.n - 1, g.phase, g.generation, coalesce(q.first_end, g.check_at) <= clock_timestamp(), h.instance_id, h.pending,
       g.protocol_type, h.subscription
from held h
cross join lateral (select * from waggle.kafka_group g where g.tenant = h.tenant and g.name = h.group_name limit 1) g
left join quiet q on q.tenant = h.tenant and q.name = h.group_name
