-- CheckLoaded: one of the tables $1 that has no primary key, or null. Locks nothing.
select min(c.relname::text)
from pg_class c
where c.relnamespace = (select relnamespace from pg_class where oid = 'waggle.schema_step'::regclass)
  and c.relkind = 'r' and c.relname = any($1::text[])
  and not exists (select from pg_constraint k where k.conrelid = c.oid and k.contype = 'p')
