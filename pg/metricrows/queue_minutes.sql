-- QueueMinutes: what was done in the last whole minute, by queue name over all tenants, and how many dead letters each name has;
-- the $1 most active of them, the others together under an empty name. Also how old the newest row of each is, in seconds. Locks
-- nothing.
-- scans dead_letter: the gauge of dead letters is exact
-- scans idle_run: it has two rows for each broker
with minute as (
  select date_trunc('minute', clock_timestamp()) - interval '1 minute' as at
), rows as (
  select queue_id, broker, parked, pop_empty, push_messages, push_requests, pop_messages, ack_success, ack_failed, transactions,
         lag_sum_ms, lag_count, lag_max_ms, conflated
  from (select * from waggle.queue_metric where minutes = 1 and bucket = (select at from minute) order by queue_id, broker offset 0) m
  union all
  select p.queue_id, p.broker, p.parked, p.empty_pops::bigint, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0
  from (values (false), (true)) k (brief)
  cross join lateral (
    select * from waggle.idle_period p
    where p.parked >= 0 and p.brief = k.brief and p.until >= (select at from minute) order by p.until offset 0
  ) p
  where p.group_name = '' and p.since < (select at from minute) + interval '1 minute'
    and (p.until < 'infinity' or p.run::text = any (array(
      select r.id::text from waggle.idle_run r where r.seen_at >= (select at from minute))))
), done as (
  select q.name, sum(m.push_messages) as push_messages, sum(m.push_requests) as push_requests, sum(m.pop_messages) as pop_messages,
         sum(m.pop_empty) as pop_empty, sum(m.ack_success) as ack_success, sum(m.ack_failed) as ack_failed,
         sum(m.transactions) as transactions, sum(m.parked) filter (where m.rank = 1) as parked,
         sum(m.lag_sum_ms) as lag_sum, sum(m.lag_count) as lag_count,
         max(m.lag_max_ms) as lag_max, sum(m.conflated) as conflated
  from (select *, row_number() over (partition by queue_id, broker order by parked desc) as rank from rows) m
  cross join lateral (select q.name from waggle.queue q where q.id = m.queue_id limit 1) q
  group by 1
), letters as (
  select q.name, sum(d.letters) as letters
  from (select queue_id, count(*) as letters from waggle.dead_letter group by queue_id) d
  cross join lateral (select q.name from waggle.queue q where q.id = d.queue_id limit 1) q
  group by 1
), named as (
  select coalesce(d.name, l.name) as name, coalesce(l.letters, 0) as letters, d.push_messages, d.push_requests, d.pop_messages,
         d.pop_empty, d.ack_success, d.ack_failed, d.transactions, d.parked, d.lag_sum, d.lag_count, d.lag_max, d.conflated,
         row_number() over (order by coalesce(d.push_messages + d.pop_messages, 0) desc, coalesce(l.letters, 0) desc) <= $1::int as own
  from done d full join letters l on l.name = d.name
)
select case when n.own then n.name else '' end, coalesce(sum(n.push_messages), 0)::bigint, coalesce(sum(n.push_requests), 0)::bigint,
       coalesce(sum(n.pop_messages), 0)::bigint, coalesce(sum(n.pop_empty), 0)::bigint, coalesce(sum(n.ack_success), 0)::bigint,
       coalesce(sum(n.ack_failed), 0)::bigint, coalesce(sum(n.transactions), 0)::bigint, coalesce(sum(n.parked), 0)::bigint,
       coalesce(sum(n.lag_sum), 0)::bigint, coalesce(sum(n.lag_count), 0)::bigint, coalesce(max(n.lag_max), 0)::bigint, sum(n.letters)::bigint,
       coalesce(sum(n.conflated), 0)::bigint,
       extract(epoch from clock_timestamp() - (select at from minute))::float8
from named n
group by 1
