-- SumDeadLetters: how many dead letters queues $1 have, in how many partitions, and the ten most frequent reasons among the newest
-- $2. Locks nothing.
with counts as materialized (
  select q.id as queue_id, d.letters
  from unnest($1::bigint[]) as q (id)
  cross join lateral (
    select count(*) as letters from (select d.partition_id from waggle.dead_letter d
                                     where d.queue_id = any (array[q.id]) order by d.queue_id, d.partition_id) d
    group by d.partition_id
  ) d
), newest as (
  select d.error
  from (select distinct queue_id from counts) q
  cross join lateral (
    select d.id, d.failed_at, d.error from waggle.dead_letter d
    where d.queue_id = q.queue_id order by d.failed_at desc, d.id desc limit $2::int
  ) d
  order by d.failed_at desc, d.id desc limit $2::int
), errors as (
  select substr(error, 1, 500) as error, count(*) as n from newest
  group by 1 order by 2 desc, 1 limit 10
)
select (select coalesce(sum(letters), 0)::bigint from counts), (select count(*) from counts),
       coalesce((select array_agg(e.error order by e.n desc, e.error) from errors e), '{}'),
       coalesce((select array_agg(e.n order by e.n desc, e.error) from errors e), '{}')
