-- AllJobs: the jobs of flow $1. A waiting one has its body, and one that has started the name of its partition, while that exists.
-- Locks nothing.
select j.flow, j.position, j.stage, j.replays, coalesce(j.group_id, 0), coalesce(j.partition_id, 0), coalesce(j.record_offset, 0),
       j.state, j.queue, j.group_name, j.task, case when j.state = 'waiting' then j.partition else p.name end, j.sealed,
       case when j.state = 'waiting' then j.body end
from waggle.flow_job j
left join lateral (select p.name from waggle.partition p where p.id = j.partition_id limit 1) p on true
where j.flow = $1
order by j.position
