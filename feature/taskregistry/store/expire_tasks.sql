-- Expire: deletes up to $2 tasks without a rule that no worker has registered for $1 seconds. Brokers do not cache such rows. Skips
-- locked rows.
-- scans task: it has a bounded number of rows for each app, which rarely change
delete from waggle.task
where ctid = any (array(
  select ctid from waggle.task
  where concurrency = 0 and rate_per_second = 0 and not paused and not orphaned
    and (registered_at is null or registered_at < now() - make_interval(secs => $1::float8))
  limit $2 for update skip locked
))
