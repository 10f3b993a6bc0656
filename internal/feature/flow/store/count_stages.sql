-- CountStages: summarizes the jobs of flow $1 by stage. Locks nothing.
select j.stage, count(*) filter (where j.runs), count(*) filter (where j.state = 'completed'), count(*) filter (where j.failed),
       min(j.position) filter (where j.runs), min(j.position) filter (where j.failed),
       coalesce((array_agg(distinct j.task) filter (where j.task <> ''))[:5], '{}')
from (
  select j.stage, j.position, j.task, j.state, j.state in ('running', 'replayed') as runs,
         j.state not in ('waiting', 'running', 'replayed', 'completed') as failed
  from waggle.flow_job j where j.flow = $1
) j
group by j.stage
