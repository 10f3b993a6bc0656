-- Record, under lock.sql: stores the outcomes of the jobs that still run and have $6 replays, and returns their flows. A flow whose
-- stage is over becomes ready, or ends.
with input as materialized (
  select i.*, j.place
  from unnest($1::uuid[], $2::int[], $3::text[], $4::boolean[], $5::bytea[], $6::int[]) as i (flow, position, state, sealed, body, replays)
  cross join lateral (
    select j.ctid as place, j.state, j.replays from waggle.flow_job j where j.flow = i.flow and j.position = i.position limit 1
  ) j
  where j.state in ('running', 'replayed') and j.replays = i.replays
), ended as (
  update waggle.flow_job j set state = i.state, sealed = i.sealed, body = i.body
  from input i where j.ctid = i.place
  returning j.flow, j.state
), counted as materialized (
  select f.ref, f.running - e.jobs as running, f.failed + e.failed as failed,
         not f.cancelled and (f.continues or f.failed + e.failed = 0) and f.stage + 1 < cardinality(f.stage_sizes) as goes_on
  from (select flow, count(*) as jobs, count(*) filter (where state <> 'completed') as failed from ended group by flow) e
  cross join lateral (select * from waggle.flow f where f.ref = e.flow limit 1) f
)
update waggle.flow f
set running = c.running, failed = c.failed,
    ready_at = case when c.running = 0 and c.goes_on then now() end,
    ended_at = case when c.running = 0 and not c.goes_on then now() end
from counted c where f.ref = any (array[c.ref])
returning f.ref, f.tenant, f.created_at, f.ready_at, f.ended_at, f.bytes, f.stage, f.running, f.failed, f.continues, f.cancelled, f.id,
       f.name, f.owner, f.blocked, f.queues, f.stage_sizes, f.singles
