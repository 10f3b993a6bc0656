-- The same rows as due_by_sequence.sql, without reading those that have failed or are not due. The orders and the
-- addition select the indexes. "limit (select null::int)" limits nothing, but favours plans that start at once.
(with waggle_bound as materialized (select "bound" as sequence)
(select * from "rows" r
 where unclaimed and scheduled_at <= now() and sequence + 0 >= (select sequence from waggle_bound)
 order by scheduled_at, due_order limit (select null::int))
union all
(select * from "rows" r
 where unclaimed and scheduled_at is null and sequence >= (select sequence from waggle_bound)
 order by scheduled_at limit (select null::int))
union all
(select * from "rows" r
 where processing and coalesce(scheduled_at <= now(), true) and sequence >= (select sequence from waggle_bound)
 order by sequence limit (select null::int)))
