-- NextJobs: the jobs of the flows $1 from positions $2 and below $3. Only waiting ones have a body. Locks nothing.
select j.flow, j.position, j.stage, j.replays, 0::bigint, 0::bigint, 0::bigint, j.state, j.queue, j.group_name, j.task, j.partition,
       j.sealed, case when j.state = 'waiting' then j.body end
from unnest($1::uuid[], $2::int[], $3::int[]) with ordinality as i (flow, first, next, ord)
cross join lateral (select * from waggle.flow_job j where j.flow = i.flow and j.position >= i.first and j.position < i.next offset 0) j
order by i.ord, j.position
