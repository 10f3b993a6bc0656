-- Probe: the Kafka groups with a live member of the consumer protocol; see state.ByBroker.
-- scans kafka_group: a probe checks the whole installation
select g.tenant, '', g.name, '{}'::text[], count(*) over ()
from waggle.kafka_group g
where g.leader = '(broker)' and (
  select true from waggle.kafka_member m
  where m.tenant = g.tenant and m.group_name = g.name and m.seen_at + m.session_timeout > now() limit 1)
order by g.tenant, g.name limit $1::int
