-- Probe: the groups with settings of step 23, with the names of those settings.
-- scans consumer_group: a probe checks the whole installation
select q.tenant, q.name, g.name, s.names, count(*) over ()
from waggle.consumer_group g
cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = g.queue_id limit 1) q
cross join lateral (
  select array_remove(array[
    case when g.max_open <> 0 then 'maxOpen' end,
    case when g.fair then 'fair' end,
    case when g.max_in_flight_per_partition <> 0 then 'maxInFlightPerPartition' end,
    case when g.history_seconds <> 0 then 'historySeconds' end], null) as names
) s
where s.names <> '{}'
order by q.tenant, q.name, g.name limit $1::int
