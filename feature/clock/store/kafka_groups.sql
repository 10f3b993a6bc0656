-- Repair: restarts the sessions and the rebalance deadline of Kafka groups, and has the next request check them.
-- Locks groups, then their members. 500 ms is state.InitialDelay.
-- scans kafka_group: it runs only after the clock was set back, when any row may be affected
with limits as materialized (
  select g.tenant, g.name, m.rebalance
  from waggle.kafka_group g
  cross join lateral (
    select max(m.seen_at) as seen_at, max(m.rebalance_timeout) as rebalance, max(m.session_timeout) as session
    from waggle.kafka_member m where m.tenant = g.tenant and m.group_name = g.name
  ) m
  where m.seen_at > clock_timestamp() or g.check_at > clock_timestamp() + m.session
     or g.deadline > clock_timestamp() + m.rebalance or g.not_before > clock_timestamp() + interval '500 milliseconds'
), held as materialized (
  select l.* from limits l
  cross join lateral (select from waggle.kafka_group g where g.tenant = l.tenant and g.name = l.name for update skip locked) g
  limit 1000
), groups as (
  update waggle.kafka_group g
  set check_at = $1,
      deadline = case when g.deadline is not null then least(g.deadline, clock_timestamp() + h.rebalance) end,
      not_before = case when g.not_before is not null then least(g.not_before, clock_timestamp() + interval '500 milliseconds') end
  from held h where g.tenant = any (array[h.tenant]) and g.name = h.name
), members as (
  update waggle.kafka_member m set seen_at = clock_timestamp()
  from held h where m.tenant = any (array[h.tenant]) and m.group_name = h.name and m.seen_at > clock_timestamp()
)
select min($1::timestamptz) from limits
