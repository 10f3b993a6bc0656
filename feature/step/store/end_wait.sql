-- QueueInsert, under the group's lock: ends the wait $3 of job $2 in queue $1 if its deadline has passed, or if it can take its signal
-- in app $5 of tenant $4. Signals reach new waits for the interval $6. It returns the wait if it has ended it, without a body of over $7 bytes.
-- A wait that this transaction has begun takes even a signal whose time lies in the future. An earlier one is left to
-- the transaction that handles a pending signal, because another copy of the job may be suspended for it.
-- A wait that is over takes its place behind the job's last step. So does one that has ended since the worker's read, because the
-- handler learns of that only now.
with stored as materialized (
  select s.ctid as place, s.*, (select j.steps from waggle.stepped_job j where j.queue_id = $1 and j.job = $2) as last_ordinal
  from waggle.job_step s where s.queue_id = $1 and s.job = $2 and s.name = $3 limit 1
), moved as (
  update waggle.job_step s set ordinal = e.last_ordinal
  from stored e where s.ctid = e.place and e.state <> 'waiting' and e.deadline is not null and e.ordinal < e.last_ordinal
), wait as materialized (
  select s.place, s.kind, s.last_ordinal, g.sealed, g.body, g.size
  from stored s
  left join lateral (
    select g.* from waggle.signal g where g.tenant = $4 and g.app = $5 and g.name = s.awaits limit 1
  ) g on s.kind = 'signal' and g.stored_at > s.started_at - $6::interval
     and (g.stored_at <= s.deadline or statement_timestamp() < s.deadline or s.started_at >= now())
     and not (g.pending and s.started_at < now() and statement_timestamp() < s.deadline)
  where s.state = 'waiting' and s.kind <> 'receive' and (g.body is not null or s.deadline <= statement_timestamp())
), counted as (
  -- No limit refuses the value of a wait, so the count must not overflow.
  update waggle.stepped_job j set bytes = least(j.bytes::bigint + w.size, 1 << 30) from wait w
  where j.queue_id = $1 and j.job = $2 and w.size > 0
)
update waggle.job_step s
set state = case when w.kind in ('sleep', 'retry') or w.body is not null then 'completed' else 'timed_out' end,
    ended_at = statement_timestamp(), sealed = coalesce(w.sealed, s.sealed), body = coalesce(w.body, s.body),
    ordinal = greatest(s.ordinal, w.last_ordinal)
from wait w where s.ctid = w.place
returning s.name, s.kind, s.state, s.sealed, case when octet_length(s.body) <= $7::int then s.body end, s.started_at, s.ended_at,
          s.deadline, s.awaits
