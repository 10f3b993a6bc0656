-- Expire: deletes up to $2 workers that have not been seen for $1 seconds, or that were recorded before the clock was set back.
-- Skips locked rows.
-- scans task_worker: it holds only recent workers, and an index on the time would prevent HOT updates
delete from waggle.task_worker
where ctid = any (array(
  select ctid from waggle.task_worker where seen_at < now() - make_interval(secs => $1::float8) or seen_at > clock_timestamp()
  limit $2 for update skip locked
))
