-- Start: locks the flows $1 in order, after the partitions, and returns those that are ready at the stages $2.
select from (select * from unnest($1::uuid[], $2::int[]) as i (ref, stage) order by ref) i
cross join lateral (select f.stage, f.ready_at from waggle.flow f where f.ref = i.ref limit 1 for no key update) f
where f.stage = i.stage and f.ready_at is not null
