-- QueueInsert, under the group's lock: gives the wait $3 of job $2 in queue $1 the oldest unread message on its topics, unless that came
-- too late. Without one, the wait times out after its deadline, and before that loses the mark of insert_message.sql. It returns the wait
-- if it has changed it, without a body of over $4 bytes. As in end_wait.sql, a wait that is over takes its place behind the last step.
with stored as materialized (
  select s.ctid as place, s.*, (select j.steps from waggle.stepped_job j where j.queue_id = $1 and j.job = $2) as last_ordinal
  from waggle.job_step s where s.queue_id = $1 and s.job = $2 and s.name = $3 limit 1
), message as materialized (
  select m.*
  from stored s
  cross join unnest((string_to_array(s.awaits, e'\n'))[2:]) as t (topic)
  cross join lateral (
    select m.ctid as place, m.number, m.stored_at, m.size, m.sealed, m.body from waggle.job_message m
    where m.job = $2 and m.topic = t.topic and m.queue_id = $1 and m.body is not null order by m.number limit 1
  ) m
  where s.kind = 'receive' and s.state = 'waiting'
    and (m.stored_at <= s.deadline or statement_timestamp() < s.deadline or s.started_at >= now())
  order by m.number limit 1
), taken as (
  update waggle.job_message u set body = null from message m where u.ctid = m.place
), uncounted as (
  update waggle.job_mailbox b set unread = b.unread - 1, bytes = b.bytes - m.size from message m where b.queue_id = $1 and b.job = $2
), counted as (
  update waggle.stepped_job j set bytes = j.bytes + m.size from message m where j.queue_id = $1 and j.job = $2
), outcome as materialized (
  select s.place, s.last_ordinal, s.ended_at is not null as is_marked, m.sealed, m.body,
         case when m.body is not null then 'completed' when s.deadline <= statement_timestamp() then 'timed_out' else 'waiting' end as state
  from stored s left join message m on true
  where s.kind = 'receive' and s.state = 'waiting'
)
update waggle.job_step s
set state = o.state, ended_at = case when o.state <> 'waiting' then statement_timestamp() end, sealed = o.sealed is true,
    body = coalesce(o.body, ''), ordinal = case when o.state = 'waiting' then s.ordinal else greatest(s.ordinal, o.last_ordinal) end
from outcome o where s.ctid = o.place and (o.state <> 'waiting' or o.is_marked)
returning s.name, s.kind, s.state, s.sealed, case when octet_length(s.body) <= $4::int then s.body end, s.started_at, s.ended_at,
          s.deadline, s.awaits
