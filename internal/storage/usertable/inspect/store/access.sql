-- Access: for each of the commands $2, whether the current role may run it on table $1, and which rows it then reaches.
-- Locks nothing. The samples are two rows to try the policies on. The second has a null wherever one is allowed.
select json_build_object(
  'role', quote_ident(current_user),
  'table', c.oid::regclass::text,
  'alias', quote_ident(c.relname),
  'readOnly', current_setting('transaction_read_only')::bool,
  'rowSecurity', row_security_active(c.oid),
  'commands', (
    select json_agg(json_build_object(
      'name', command,
      'granted', case when command = 'delete' then has_table_privilege(c.oid, command)
        else has_any_column_privilege(c.oid, command) end,
      'policies', (
        select json_agg(json_build_object('name', quote_ident(polname), 'permissive', polpermissive,
          'condition', pg_get_expr(expression, polrelid)) order by polname)
        from pg_policy,
          lateral (select case when command = 'insert' then coalesce(polwithcheck, polqual) else polqual end) e (expression)
        where polrelid = c.oid and expression is not null
          and polcmd::text in ('*',
            case command when 'select' then 'r' when 'insert' then 'a' when 'update' then 'w' else 'd' end)
          and exists (select from unnest(polroles) r where case when r = 0 then true else pg_has_role(r, 'usage') end))))
    from unnest(string_to_array($2::text, ',')) command),
  'samples', (
    select json_build_array(json_object_agg(attname, sample), json_object_agg(attname, case when attnotnull then sample end))
    from pg_attribute join pg_type t on t.oid = atttypid, lateral (
      select case
        when 'uuid'::regtype in (t.oid, t.typbasetype) then '97979797-9797-9797-9797-979797979797'
        when t.typcategory = 'S' then '~'
        when t.typcategory = 'N' then '97'
        when t.typcategory = 'B' then 'true'
        when t.typcategory = 'D' then '2000-01-01 00:00:00' end) s (sample)
    where attrelid = c.oid and attnum > 0 and not attisdropped))::text
from pg_class c
where c.oid = $1::text::regclass
