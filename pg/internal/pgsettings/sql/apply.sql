-- Applies the settings that this server has, in order. Locks nothing.
select pg_catalog.count(pg_catalog.set_config(s.name, s.value, :local))
from rows from (pg_catalog.unnest(:names::pg_catalog.text[]), pg_catalog.unnest(:values::pg_catalog.text[])) as s (name, value)
where pg_catalog.current_setting(s.name, true) is not null
  and (s.name <> 'synchronous_commit' or pg_catalog.current_setting('synchronous_commit') = 'off')
