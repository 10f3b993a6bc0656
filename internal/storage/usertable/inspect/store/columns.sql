-- Columns: the columns of table $1 by name, or an empty object if there is no such table. Locks nothing.
select coalesce(json_object_agg(attname, json_build_object(
  'type', format_type(atttypid, null),
  'readable', has_column_privilege(attrelid, attnum, 'select'),
  'writable', has_column_privilege(attrelid, attnum, 'update') and attgenerated = '')), '{}')::text
from pg_attribute where attrelid = to_regclass($1) and attnum > 0 and not attisdropped
