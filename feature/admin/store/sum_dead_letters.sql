-- SumDeadLetters: how many dead letters queues $1 have, in how many partitions, and the beginnings of the errors among the newest
-- $2, with their counts. If some are encrypted (see package seal), the broker must add them up, so it gets all, and each encrypted one
-- with its queue. Otherwise it gets the ten most frequent. Locks nothing.
with counts as materialized (
  select q.id as queue_id, d.letters
  from unnest($1::bigint[]) as q (id)
  cross join lateral (
    select count(*) as letters from (select d.partition_id from waggle.dead_letter d
                                     where d.queue_id = any (array[q.id]) order by d.queue_id, d.partition_id) d
    group by d.partition_id
  ) d
), newest as materialized (
  select q.queue_id, substr(d.error, 1, 2048) as error, substr(d.error, 1, 12) = '[encrypted]\377'::bytea as is_sealed
  from (select distinct queue_id from counts) q
  cross join lateral (
    select d.id, d.failed_at, d.error from waggle.dead_letter d
    where d.queue_id = q.queue_id order by d.failed_at desc, d.id desc limit $2::int
  ) d
  order by d.failed_at desc, d.id desc limit $2::int
), errors as (
  (select 0::bigint as queue_id, substr(error, 1, 500) as error, count(*) as n from newest where not is_sealed
   group by 2 order by 3 desc, 2 limit case when exists (select from newest where is_sealed) then null else 10 end)
  union all
  select queue_id, error, 1 from newest where is_sealed
)
select (select coalesce(sum(letters), 0)::bigint from counts), (select count(*) from counts),
       coalesce(array_agg(e.queue_id), '{}'), coalesce(array_agg(e.error), '{}'), coalesce(array_agg(e.n), '{}')
from errors e
