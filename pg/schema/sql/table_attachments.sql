-- Down: what users have added to the tables $1 that a new table would lack. Tables without any are left out. Locks nothing.
select c.relname::text, attached
from pg_class c, lateral (
  select concat_ws(', ',
    case when exists (select from aclexplode(c.relacl) where grantee <> c.relowner)
      or exists (select from pg_attribute where attrelid = c.oid and cardinality(attacl) > 0) then 'grants' end,
    case when c.relrowsecurity or exists (select from pg_policy where polrelid = c.oid) then 'row-level security' end,
    case when exists (select from pg_trigger where tgrelid = c.oid) then 'triggers' end,
    case when exists (select from pg_publication_rel where prrelid = c.oid) then 'publications' end,
    case when exists (
      select from pg_depend
      where refclassid = 'pg_class'::regclass and refobjid = c.oid
        and classid in ('pg_rewrite'::regclass, 'pg_proc'::regclass)) then 'dependent views or functions' end)) a (attached)
where c.relnamespace = 'waggle'::regnamespace and c.relname = any($1::text[]) and attached <> ''
