-- FindOlderFlows: five unfinished flows that are older than migration $1. Locks nothing.
-- scans flow: doctor checks the whole installation
select array(
  select f.id from waggle.flow f
  where (f.ended_at is null or f.failed > 0 and not f.continues) and not f.cancelled
    and f.created_at < (select s.applied_at from waggle.schema_step s where s.scope = 'system' and s.version = $1::int)
  limit 5)
