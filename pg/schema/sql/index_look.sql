-- BuildIndexes: which of the indexes $1 are missing, or were left behind by a build that was cut off. Catalogue only.
-- $2 and $3 hold their tables and first columns, which an older schema version may lack.
select name, i.indexrelid is not null
from unnest($1::text[], $2::text[], $3::text[]) wanted (name, table_name, column_name)
left join pg_index i on i.indexrelid = to_regclass('waggle.' || quote_ident(name))
where (i.indexrelid is null or not i.indisvalid) and exists (
  select from pg_attribute a where a.attrelid = to_regclass('waggle.' || quote_ident(table_name)) and a.attname = column_name)
order by name
