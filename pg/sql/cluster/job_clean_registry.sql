-- Fenced.CleanRegistry: forgets at most $2 brokers that have not been seen for $1 s, whether they left or died. Locks
-- their rows, skipping any that a broker is just writing. Those that were seen in the future, before the clock was set back, are seen now.
with early as (
  update waggle.broker b set seen_at = clock_timestamp()
  where b.start_id in (
    select start_id from waggle.broker where seen_at > clock_timestamp() + interval '1 minute' order by start_id for update skip locked
  )
)
delete from waggle.broker b
using (
  select start_id from waggle.broker
  where seen_at < clock_timestamp() - make_interval(secs => $1::float8)
  order by start_id limit $2::int
  for update skip locked
) g
where b.start_id = g.start_id
