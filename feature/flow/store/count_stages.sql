-- CountStages: summarizes the jobs of flow $1 by stage. Locks nothing.
select j.stage, coalesce(sum(j.jobs) filter (where j.runs), 0), coalesce(sum(j.jobs) filter (where j.state = 'completed'), 0),
       coalesce(sum(j.jobs) filter (where j.failed), 0), coalesce(sum(j.jobs) filter (where j.state = 'cancelled'), 0),
       min(j.first) filter (where j.runs), min(j.first) filter (where j.failed),
       coalesce((array_agg(distinct j.task) filter (where j.task <> ''))[:5], '{}')
from (
  select j.stage, j.task, j.state, count(*)::int as jobs, min(j.position) as first, j.state in ('running', 'replayed') as runs,
         j.state not in ('waiting', 'running', 'replayed', 'completed') as failed
  from waggle.flow_job j where j.flow = $1
  group by j.stage, j.task, j.state
) j
group by j.stage
