-- Sequence: the sequences that fill column $2 of table $1, as an identity, a serial or a default. Locks nothing.
select coalesce(json_agg(json_build_object(
  'name', seqrelid::regclass::text, 'cache', seqcache, 'increment', seqincrement)), '[]')::text
from pg_sequence
where seqrelid in (
  select to_regclass(pg_get_serial_sequence($1::text, $2::text))::oid
  union all
  select d.refobjid
  from pg_attribute a
  join pg_attrdef f on f.adrelid = a.attrelid and f.adnum = a.attnum
  join pg_depend d on d.classid = 'pg_attrdef'::regclass and d.objid = f.oid and d.refclassid = 'pg_class'::regclass
  where a.attrelid = $1::text::regclass and a.attname::text = $2::text)
