-- resumeFlows: locks, in order, the flows with jobs for groups $2 of queue $1 at offsets $4 of partitions $3. It runs after all
-- other locks.
select true
from (
  select distinct j.flow
  from unnest($2::text[], $3::bigint[], $4::bigint[]) as i (group_name, partition_id, record_offset)
  cross join lateral (select g.id from waggle.consumer_group g where g.queue_id = $1 and g.name = i.group_name and g.flows limit 1) g
  cross join lateral (
    select j.flow from waggle.flow_job j
    where j.group_id = g.id and j.partition_id = i.partition_id and j.record_offset = i.record_offset limit 1
  ) j
  order by j.flow
) j
cross join lateral (select from waggle.flow f where f.ref = j.flow limit 1 for no key update) f
