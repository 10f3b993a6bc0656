-- SumDeadLetters: how many dead letters queues $1 have, in how many partitions, and the ten most frequent reasons among the newest
-- $2. Locks nothing.
with counts as materialized (
  select d.queue_id, count(*) as letters from waggle.dead_letter d
  where d.queue_id = any ($1::bigint[]) group by d.queue_id, d.partition_id
), newest as (
  select d.id
  from (select distinct queue_id from counts) q
  cross join lateral (
    select d.id, d.failed_at from waggle.dead_letter d
    where d.queue_id = q.queue_id order by d.failed_at desc, d.id desc limit $2::int
  ) d
  order by d.failed_at desc, d.id desc limit $2::int
), errors as (
  select substr(d.error, 1, 500) as error, count(*) as n from waggle.dead_letter d
  where d.id = any (array(select id from newest))
  group by 1 order by 2 desc, 1 limit 10
)
select (select coalesce(sum(letters), 0)::bigint from counts), (select count(*) from counts),
       coalesce((select array_agg(e.error order by e.n desc, e.error) from errors e), '{}'),
       coalesce((select array_agg(e.n order by e.n desc, e.error) from errors e), '{}')
