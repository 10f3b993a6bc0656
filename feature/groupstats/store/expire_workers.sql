-- Expire: deletes up to $1 workers that have left, or that were recorded before the clock was set back. Skips locked rows.
-- scans group_worker: it holds only the workers that came or went lately, and an index on the times would prevent HOT updates
delete from waggle.group_worker
where ctid = any (array(
  select ctid from waggle.group_worker where expires_at < now() or seen_at > clock_timestamp() limit $1 for update skip locked
))
