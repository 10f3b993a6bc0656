-- Poll: the groups among $1 whose last change is not version $2, or that have replays which no round has opened yet. With each comes
-- the time in microseconds until a row after ID $3 can be delivered: null if there is none, and 0 if the rows were not read because
-- $3 is negative or there may be more than $4. New replays are due from $5 on, as in read_group.sql. Locks nothing.
select i.ord::int - 1, case
  when r.found or i.last_id < 0 or coalesce(c.last_id, 0) - i.last_id not between 0 and $4::bigint then 0
  else (select extract(epoch from min(coalesce(m.due_at, now())) - now()) * 1000000
        from waggle.open_message m where m.group_id = i.id and m.id > i.last_id)::bigint end
from unnest($1::bigint[], $2::bigint[], $3::bigint[], $5::timestamptz[]) with ordinality as i (id, version, last_id, replays_from, ord)
left join lateral (
  select c.version, c.last_id from waggle.open_message_change c where c.group_id = i.id order by c.version desc limit 1
) c on true
left join lateral (
  select true as found
  from (select * from waggle.consumer_group g where g.id between i.id and i.id order by g.id desc limit 1) g
  cross join lateral (
    select from waggle.replay r where r.queue_id = g.queue_id and r.group_name = g.name
      and r.due_at >= case when i.replays_from <= statement_timestamp() then i.replays_from else '-infinity' end
      and r.due_at < 'infinity'
    order by r.due_at desc limit 1) r
  limit 1
) r on true
where r.found or coalesce(c.version, 0) <> i.version
