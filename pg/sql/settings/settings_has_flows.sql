-- refuseFlows: whether a flow needs the group named $2 of queue $1: for a job that runs, that waits for its stage, or whose replay
-- would resume the flow. It reads the tenant's unfinished flows, because a waiting job names its group only as text. Locks nothing.
select exists (
  select from (select q.tenant, q.name from waggle.queue q where q.id = $1 limit 1) q
  cross join lateral (
    select f.ref, f.cancelled from waggle.flow f
    where f.tenant = q.tenant and (f.ended_at is null or f.failed > 0 and not f.continues) and q.name = any (f.queues)
    order by f.ref offset 0
  ) f
  where (select true from waggle.flow_job j
         where j.flow = f.ref and j.queue = q.name and j.group_name = $2
           and (j.state in ('running', 'replayed') or not f.cancelled and j.state in ('waiting', 'dead_lettered')) is true
         order by j.position limit 1))
