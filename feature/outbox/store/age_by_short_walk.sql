-- Age: the result of age.sql, or null if the first 256 rows have all failed or are not due. Locks nothing.
select case when bool_or(due) or count(*) < 256 then coalesce(
    (array_agg(extract(epoch from now() - due_at)::float8 order by sequence) filter (where due))[1], 0) end
from (
  select sequence, greatest(created_at, scheduled_at) as due_at,
    pending and coalesce(scheduled_at <= now(), true) and isfinite(created_at) as due
  from "rows" r where walked and sequence >= "bound" order by sequence limit 256) ahead
