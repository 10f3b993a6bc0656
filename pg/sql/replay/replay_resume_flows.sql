-- resumeFlows, under replay_lock_flows.sql with the same arguments: moves the jobs to offset $6 of partition $5, unless those are
-- null. A flow waits again for those of its current stage.
with found as materialized (
  select distinct j.flow, j.position, j.state not in ('running', 'replayed') as had_failed,
         j.stage = f.stage and j.state <> 'completed' and (not f.cancelled or j.state = 'running') as resumes
  from unnest($2::text[], $3::bigint[], $4::bigint[]) as i (group_name, partition_id, record_offset)
  cross join lateral (select g.id from waggle.consumer_group g where g.queue_id = $1 and g.name = i.group_name limit 1) g
  cross join lateral (
    select j.position, j.flow, j.stage, j.state from waggle.flow_job j
    where j.group_id = g.id and j.partition_id = i.partition_id and j.record_offset = i.record_offset limit 1
  ) j
  cross join lateral (select f.stage, f.cancelled from waggle.flow f where f.ref = j.flow limit 1) f
), moved as (
  update waggle.flow_job j
  set partition_id = coalesce($5::bigint, j.partition_id), record_offset = coalesce($6::bigint, j.record_offset),
      replays = j.replays + 1, state = case when n.resumes then 'replayed' else j.state end,
      body = case when not n.resumes then j.body end
  from found n where j.flow = any (array[n.flow]) and j.position = n.position
), counted as materialized (
  select flow, count(*) as jobs from found where resumes and had_failed group by flow
)
update waggle.flow f
set running = f.running + c.jobs, failed = f.failed - c.jobs, ready_at = null, ended_at = null, blocked = ''
from counted c where f.ref = any (array[c.flow])
