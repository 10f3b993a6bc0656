-- ListJobs: the first $5 jobs of flow $1 from position $2 and below $3, in the states $4 unless that is null. Only outcomes that
-- begin within $6 bytes are returned. Locks nothing.
select j.flow, j.position, j.stage, j.replays, coalesce(j.group_id, 0), coalesce(j.partition_id, 0), j.record_offset, j.state, j.queue,
       j.group_name, j.task, p.name, j.sealed,
       case when sum(octet_length(j.outcome)) over (order by j.position) - octet_length(j.outcome) < $6::int then j.outcome end,
       coalesce(p.queue_id, 0)
from (
  select j.*, case when j.state <> 'waiting' then j.body end as outcome from waggle.flow_job j
  where j.flow = $1 and j.position >= $2 and j.position < $3 and (j.state = any ($4::text[])) is not false
  order by j.position limit $5::int
) j
left join lateral (select p.name, p.queue_id from waggle.partition p where p.id = j.partition_id limit 1) p on true
order by j.position
