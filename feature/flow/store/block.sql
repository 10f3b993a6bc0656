-- Block, under lock.sql: stores the cause $2 in those of the flows $1 that are ready, and moves them to the end of the polls' order.
update waggle.flow f set blocked = $2, ready_at = now()
where f.ctid = any (array(
  select f.ctid from unnest($1::uuid[]) as i (ref)
  cross join lateral (select f.ctid, f.ready_at from waggle.flow f where f.ref = i.ref limit 1) f
  where f.ready_at is not null))
