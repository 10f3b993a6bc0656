-- FindUndropped: those of the tables $1 that have had rows, and were created before the table broker, but got their primary key
-- after it, or not at all because of duplicate rows. A migration creates a table together with its key, and a restore creates tables
-- in the order of their names. So only a table that a restore has failed to drop matches, also after the counter of OIDs has wrapped
-- around. Keeps no lock.
select array(
  select t.name from unnest($1::text[]) as t (name)
  cross join lateral (select to_regclass('waggle.' || t.name)::oid as own, to_regclass('waggle.broker')::oid as broker) ids
  left join pg_constraint k on k.conrelid = ids.own and k.contype = 'p'
  where t.name collate "C" > 'broker' and ids.own < ids.broker and (k.oid is null or k.oid > ids.broker)
    and pg_relation_size(ids.own) > 0
  order by t.name)
