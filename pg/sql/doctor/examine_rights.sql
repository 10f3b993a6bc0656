-- Examination.MissingRights: what brokers need (the operations guide has the list) and this role may not. Catalogue only.
-- The case keeps the planner from asking for the sequence privilege of a table, which is an error.
with ours as (
  select c.oid, c.relname, c.relkind from pg_class c join pg_namespace n on n.oid = c.relnamespace where n.nspname = 'waggle'
)
select 'usage on schema waggle' from pg_namespace where nspname = 'waggle' and not has_schema_privilege(oid, 'usage')
union all
select string_agg(r.name, ', ' order by r.name) || ' on ' || o.relname
from ours o, unnest(array['select', 'insert', 'update', 'delete']) r (name)
where o.relkind = 'r' and not has_table_privilege(o.oid, r.name)
group by o.relname
union all
select 'usage on ' || o.relname from ours o where case when o.relkind = 'S' then not has_sequence_privilege(o.oid, 'usage') end
order by 1
