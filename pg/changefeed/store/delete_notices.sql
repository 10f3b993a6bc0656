-- Delete: deletes up to $3 notices whose names are between $1 and $2, and as many with transaction IDs that this server has not
-- reached, which a logical restore leaves. Locks them.
with old as materialized (
  select s.name from waggle.setting s where s.name > $1::text and s.name < $2::text order by s.name limit $3::int
), restored as materialized (
  select s.name from waggle.setting s
  where s.name > format('change:%20s:', pg_snapshot_xmax(pg_current_snapshot())) and s.name < 'change;'
  order by s.name limit $3::int
), deleted as (
  delete from waggle.setting where name = any (array(select name from old union all select name from restored)) returning 1
)
select (select count(*) from deleted), coalesce((select max(name) from old), $1),
       format('change:%20s:', pg_snapshot_xmin(pg_current_snapshot()))
