-- Recognise: what else the schema holds, and whether the trail has our columns and its key. Catalogue only.
select array(select relname::text from pg_class where relnamespace = to_regnamespace('waggle') and relkind in ('r', 'p', 'v', 'm', 'f') order by 1),
  (select count(*) from pg_attribute where attrelid = to_regclass('waggle.schema_step') and not attisdropped
     and attname in ('scope', 'version', 'name', 'applied_at', 'build')) = 5,
  exists (select from pg_constraint where conrelid = to_regclass('waggle.schema_step') and contype = 'p')
