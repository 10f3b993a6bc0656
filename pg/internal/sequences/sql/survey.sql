-- survey: describes those of the columns $2 of the tables $1 that exist and that this role may read. A schema without the gate
-- is not waggle's. pg_relation_size waits for an exclusive lock on each table, and keeps no lock.
select coalesce(json_object_agg(c.relname || '.' || a.attname, json_build_object(
  'empty', pg_relation_size(c.oid) = 0,
  'keyed', exists (select from pg_index i where i.indrelid = c.oid and i.indisprimary),
  'sequence', case when a.attidentity <> '' then (
    select json_build_object(
      'name', s.name, 'literal', quote_literal(s.name),
      'maySelect', has_sequence_privilege(q.seqrelid, 'select'),
      'mayUse', has_sequence_privilege(q.seqrelid, 'usage'),
      'mayUpdate', has_sequence_privilege(q.seqrelid, 'update'))
    from pg_get_serial_sequence(c.oid::regclass::text, a.attname) s (name)
    join pg_sequence q on q.seqrelid = s.name::regclass and q.seqincrement > 0) end)), '{}')::text
from pg_namespace n
cross join unnest($1::name[], $2::name[]) w (relname, attname)
join pg_class c on c.relnamespace = n.oid and c.relname = w.relname
join pg_attribute a on a.attrelid = c.oid and a.attname = w.attname
where n.nspname = 'waggle' and has_schema_privilege(n.oid, 'usage') and has_table_privilege(c.oid, 'select')
  and exists (select from pg_class g where g.relnamespace = n.oid and g.relname = 'gate')
