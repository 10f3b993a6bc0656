-- Expire: deletes up to $1 rows from each table. That includes those of deleted groups, and of groups whose history was switched
-- off. It visits a page of the groups that have history, and finds each by its newest row, which is the last to be dead.
-- A group that has a position is visited without a search, because all its rows may be dead.
-- $2 and the result are those of package sweep. Skips locked rows.
-- scans cancelled_message: it holds only the cancelled jobs that no group has reached yet
with recursive swept as materialized (
  select key::bigint as group_id from jsonb_object_keys($2::jsonb - array['after', 'passed', 'timers']) key
), recorded as (
  select coalesce(($2 ->> 'after')::bigint, 9223372036854775807) as group_id, false as found
  union all
  select coalesce((
    select h.group_id from waggle.message_history h where h.group_id < r.group_id and h.group_id > coalesce(n.group_id, -9223372036854775807)
    order by h.group_id desc, h.recorded_at desc limit 1), n.group_id), true
  from recorded r, lateral (select max(s.group_id) as group_id from swept s where s.group_id < r.group_id) n
  where r.group_id is not null
), page as materialized (
  select group_id from recorded where found and group_id is not null limit 500
), history as (
  delete from waggle.message_history
  where ctid = any (array(
    select h.ctid from page r
    cross join lateral (
      select h.ctid from waggle.message_history h
      where h.group_id = r.group_id and h.recorded_at <= coalesce((
        select now() - interval '1 second' * g.history_seconds from waggle.consumer_group g where g.id = r.group_id), 'infinity')
        and h.recorded_at >= coalesce(($2::jsonb ->> r.group_id::text)::timestamptz, '-infinity')
        -- Keeps the outcomes that a flow has yet to copy.
        and case when h.state <> '' and (select g.flows from waggle.consumer_group g where g.id = r.group_id) then (
          select true from waggle.flow_job j
          where j.partition_id = h.partition_id and j.group_id = h.group_id and j.state in ('running', 'replayed')
            and j.record_offset >= h.first_offset and j.record_offset < h.first_offset + 64
            and h.members & (1::bigint << (j.record_offset % 64)::int) <> 0
          order by j.state, j.record_offset limit 1) end is null
      order by h.recorded_at limit $1::int for update skip locked
    ) h
    limit $1::int))
  returning group_id, recorded_at
), passed as (
  delete from waggle.cancelled_message
  where ctid = any (array(
    select m.ctid from waggle.cancelled_message m
    left join waggle.consumer_group g on g.id = m.group_id
    left join waggle.partition p on p.id = m.partition_id
    left join waggle.cursor c on c.partition_id = m.partition_id and c.group_id = m.group_id
    where g.id is null or p.id is null or m.record_offset <= greatest(c.committed, c.attempt_offset)
    limit $1::int for update of m skip locked))
  returning 1
), timers as (
  delete from waggle.cancelled_timer
  where ctid = any (array(
    select t.ctid from waggle.cancelled_timer t
    where t.expires_at >= coalesce(($2::jsonb ->> 'timers')::timestamptz, '-infinity') and t.expires_at <= now()
    order by t.expires_at limit $1::int for update skip locked))
  returning expires_at
)
select group_id::text, count(recorded_at), to_jsonb(max(recorded_at))
from (select * from history union all select group_id, null from page) visited group by group_id
union all
select 'passed', count(*), null from passed
union all
select 'timers', count(*), to_jsonb(max(expires_at)) from timers
union all
select 'after', 0, case when count(*) = 500 then to_jsonb(min(group_id)) end from page
