-- RunningJobs: the running jobs of the flows $1 whose partitions exist, in the order of their logs. Locks nothing.
select j.flow, p.queue_id, j.group_id, j.partition_id, j.group_name, j.record_offset
from unnest($1::uuid[]) as i (ref)
cross join lateral (select j.* from waggle.flow_job j where j.flow = i.ref offset 0) j
cross join lateral (select p.queue_id from waggle.partition p where p.id = j.partition_id limit 1) p
where j.state in ('running', 'replayed')
order by j.partition_id, j.record_offset
