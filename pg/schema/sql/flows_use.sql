-- checkFlows: a flow that runs, or that a replay would resume. Locks nothing.
-- scans flow: it runs once, before a rollback
select f.id, f.tenant::text from waggle.flow f where (f.ended_at is null or f.failed > 0 and not f.continues) and not f.cancelled limit 1
