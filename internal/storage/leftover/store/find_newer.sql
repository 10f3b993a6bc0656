-- FindNewer: those of the tables $1 that have had rows, unless table $2 has the column $3. Keeps no lock.
select array(
  select t.name from unnest($1::text[]) as t (name)
  where pg_relation_size(to_regclass('waggle.' || t.name)) > 0
    and not exists (
      select from pg_attribute a
      where a.attrelid = to_regclass('waggle.' || nullif($2::text, '')) and a.attname = $3::text and not a.attisdropped))
