-- Age: the result of age.sql, or null if more than 2,000 rows are due. Locks nothing.
select case when count(*) <= 2000 then coalesce(
    (array_agg(extract(epoch from now() - due_at)::float8 order by sequence) filter (where dated))[1], 0) end
from (
  select sequence, greatest(created_at, scheduled_at) as due_at, isfinite(created_at) as dated
  from "due" d limit 2001) found
