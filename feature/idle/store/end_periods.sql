-- Write, under hold_run.sql: ends the periods $2 of run $1 at its previous write. They had $3 empty pops in all. Their workers return
-- to group_worker, whose rows are locked in key order.
with ended as (
  update waggle.idle_period p
  set until = r.seen_at, brief = p.group_name <> '' or r.seen_at < p.since + interval '1 hour',
      empty_pops = ($3::bigint[])[array_position($2::bigint[], p.number)]::float8
        / greatest(extract(epoch from date_trunc('minute', r.seen_at) - date_trunc('minute', p.since)) / 60 + 1, 1)
  from waggle.idle_run r
  where r.id = $1 and p.ctid = any (array(
    select (select o.ctid from waggle.idle_period o where o.run = $1 and o.number = i.number) from unnest($2::bigint[]) as i (number)))
  returning p.*, r.expires_at
)
insert into waggle.group_worker as w (queue_id, group_name, digest, name, host, client, subject, since, seen_at, expires_at)
select distinct on (1, 2, 3) queue_id, group_name, digest, name, host, client, subject, connected_at, until, expires_at
from ended where group_name <> ''
order by 1, 2, 3
on conflict (queue_id, group_name, digest) do update
set since = least(w.since, excluded.since), seen_at = greatest(w.seen_at, excluded.seen_at),
    expires_at = greatest(w.expires_at, excluded.expires_at)
