-- Start, under lock_ready.sql: stores the new states of jobs, and moves the flows $9 to the stages $10. A stage in which nothing
-- runs is over at once, by the rule of record.sql.
with input as materialized (
  select i.*, j.place
  from unnest($1::uuid[], $2::int[], $3::text[], $4::boolean[], $5::bytea[], $6::bigint[], $7::bigint[], $8::bigint[])
    as i (flow, position, state, sealed, body, group_id, partition_id, record_offset)
  cross join lateral (select j.ctid as place from waggle.flow_job j where j.flow = i.flow and j.position = i.position limit 1) j
), started as (
  update waggle.flow_job j
  set state = i.state, sealed = i.sealed, body = i.body, group_id = nullif(i.group_id, 0), partition_id = nullif(i.partition_id, 0),
      record_offset = i.record_offset
  from input i where j.ctid = i.place
), counted as materialized (
  select f.place, n.stage, n.running, n.failed, (f.continues or n.failed = 0) and n.stage + 1 < cardinality(f.stage_sizes) as goes_on
  from (
    select flow, max(stage) as stage, count(*) filter (where state = 'running') as running,
           count(*) filter (where state <> 'running') as failed
    from (select flow, null::int as stage, state from input union all select *, null from unnest($9::uuid[], $10::int[])) u
    group by flow
  ) n
  cross join lateral (select f.ctid as place, f.continues, f.stage_sizes from waggle.flow f where f.ref = n.flow limit 1) f
)
update waggle.flow f
set stage = c.stage, running = c.running, failed = c.failed, blocked = '',
    ready_at = case when c.running = 0 and c.goes_on then now() end,
    ended_at = case when c.running = 0 and not c.goes_on then now() end
from counted c where f.ctid = c.place
