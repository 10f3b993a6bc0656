-- ListJobs: the first $5 jobs of flow $1 from position $2 and below $3, in the states $4 unless that is null. Only outcomes that
-- begin within $6 bytes are returned. With $7, those of completed jobs that exceed $8 bytes are not. Locks nothing.
select j.flow, j.position, j.stage, j.replays, coalesce(j.group_id, 0), coalesce(j.partition_id, 0), j.record_offset, j.state, j.queue,
       j.group_name, j.task, p.name, j.sealed,
       case when sum(octet_length(j.outcome)) over (order by j.position) - octet_length(j.outcome) < $6::int then j.outcome end,
       coalesce(p.queue_id, 0), j.is_omitted
from (
  select j.*, o.is_omitted, case when j.state <> 'waiting' and not o.is_omitted then j.body end as outcome
  from waggle.flow_job j
  cross join lateral (select ($7::boolean and j.state = 'completed' and octet_length(j.body) > $8::int) is true as is_omitted) o
  where j.flow = $1 and j.position >= $2 and j.position < $3 and (j.state = any ($4::text[])) is not false
  order by j.position limit $5::int
) j
left join lateral (select p.name, p.queue_id from waggle.partition p where p.id = j.partition_id limit 1) p on true
order by j.position
