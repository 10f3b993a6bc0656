-- Layout: the definition of table $1, or no row if there is none. Locks nothing.
-- A partial index does not count as unique. The writers are the roles that may insert, other than the owner.
select json_build_object(
  'kind', c.relkind,
  'newSequence', format('%s.%I', c.relnamespace::regnamespace, 'waggle_' || left(c.relname, 12) || '_' || c.oid),
  'hasChildren', c.relkind = 'p' or exists (select from pg_inherits where inhparent = c.oid),
  'hasInsertTrigger', exists (select from pg_trigger where tgrelid = c.oid and tgtype & 7 = 7 and tgenabled <> 'D'),
  'writers', array(
    select distinct case when grantee = 0 then 'public' else grantee::regrole::text end
    from aclexplode(c.relacl) where privilege_type = 'INSERT' and grantee <> c.relowner),
  'columns', (
    select json_object_agg(attname, json_build_object(
      'type', format_type(atttypid, null),
      'maxLength', case when atttypid = 'varchar'::regtype and atttypmod > 0 then atttypmod - 4 end,
      'notNull', attnotnull,
      'filled', atthasdef or attidentity <> '',
      'generated', attgenerated <> '',
      'partitionKey', exists (
        select from pg_depend
        where classid = 'pg_class'::regclass and objid = c.oid and objsubid = attnum and refobjid = c.oid
          and deptype = 'i')))
    from pg_attribute where attrelid = c.oid and attnum > 0 and not attisdropped),
  'indexes', (
    select json_agg(json_build_object(
      'columns', array(select attname from pg_attribute where attrelid = c.oid and attnum = any(indkey)),
      'uniqueOn', case when indisunique and indpred is null and indexprs is null then array(
        select attname from pg_attribute where attrelid = c.oid and attnum = any(indkey[0:indnkeyatts - 1])) end,
      'predicate', pg_get_expr(indpred, indrelid),
      'deferrable', not indimmediate))
    from pg_index where indrelid = c.oid and indisvalid))
from pg_class c
where c.oid = to_regclass($1)
