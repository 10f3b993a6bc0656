-- Way: whether a walk for one batch would pass 32 rows up to sequence $3 that have failed or are not due. Locks nothing.
select (select true from (
    select pending and coalesce(scheduled_at <= now(), true) as due from "rows" r
    where walked and sequence >= "bound" and sequence <= $3::bigint order by sequence limit 2032) ahead
  where not due offset 31 limit 1) is not null
