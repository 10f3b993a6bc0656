-- UnusedPage: those among the $2 objects after ID $1 that seem unused, and the last ID of a full page, or 0. An unfinished
-- upload gets 10 minutes. Locks nothing.
with page as materialized (
  select o.id, o.complete, o.created_at, o.delete_after from waggle.object o where o.id > $1::bigint order by o.id limit $2::int
)
select array(select o.id from page o
             where o.delete_after is null and (o.complete or o.created_at < now() - interval '10 minutes')
               and (select true from waggle.segment s where s.object_id = o.id limit 1) is null),
       (select case when count(*) = $2 then max(id) else 0 end from page)
