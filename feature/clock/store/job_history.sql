-- Repair: ends the history of jobs once their group's historySeconds have passed since the step. That may be 0 by now.
-- scans consumer_group: it runs only after the clock was set back, when any row may be affected
with ahead as materialized (
  select g.id, $1::timestamptz + g.history_seconds * interval '1 second' as ends from waggle.consumer_group g
  where (g.history_seconds > 0 or g.id < 0)
    and (select max(h.recorded_at) from waggle.message_history h where h.group_id = g.id) > clock_timestamp() + interval '2 seconds'
), ended as (
  update waggle.message_history set recorded_at = $1
  where ctid = any (array(
    select h.ctid from ahead a
    cross join lateral (
      select h.ctid from waggle.message_history h
      where h.group_id = a.id and h.recorded_at > (select clock_timestamp() + interval '2 seconds')
      limit 20000 for no key update skip locked
    ) h
    where a.ends <= now() limit 20000))
)
select min(ends) from ahead
