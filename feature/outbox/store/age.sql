-- Age: how long the first due row has waited, in seconds. $1 and $2 are those of bound.sql.
select coalesce((select extract(epoch from now() - greatest(created_at, scheduled_at))::float8 from "due" d
  where isfinite(created_at) order by sequence limit 1), 0)
