-- FindUndropped: those of the tables $1 that have had rows, and were created before the table broker, but got their primary key
-- after it. A migration creates a table together with its key, and a restore creates tables in the order of their names. So only a
-- table that a restore has failed to drop matches, also after the counter of OIDs has wrapped around. Keeps no lock.
select array(
  select t.name from unnest($1::text[]) as t (name)
  join pg_constraint k on k.conrelid = to_regclass('waggle.' || t.name) and k.contype = 'p'
  where t.name collate "C" > 'broker' and to_regclass('waggle.broker')::oid between k.conrelid and k.oid
    and pg_relation_size(k.conrelid) > 0
  order by t.name)
