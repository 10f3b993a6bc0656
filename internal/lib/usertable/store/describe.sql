-- Check: the type of each column of table $1, the columns of its indexes, and the columns that an insert can leave null by omission.
-- A partial index does not count as unique.
select (select json_object_agg(attname, format_type(atttypid, null)) from pg_attribute where attrelid = to_regclass($1) and attnum > 0 and not attisdropped),
  (select json_agg(json_build_object('unique', indisunique and indpred is null,
     'columns', array(select attname from pg_attribute where attrelid = indrelid and attnum = any(indkey))))
   from pg_index where indrelid = to_regclass($1) and indisvalid),
  array(select attname::text from pg_attribute where attrelid = to_regclass($1) and not attnotnull and not atthasdef)
