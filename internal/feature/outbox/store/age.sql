-- Age: how long the first due row has waited, in seconds.
select coalesce((select extract(epoch from now() - greatest(created_at, scheduled_at))::float8 from "rows" r
  where pending and coalesce(scheduled_at <= now(), true) and isfinite(created_at) order by sequence limit 1), 0)
