-- Probe: the namespaces of the key-value store. It reads a sample of the rows, without the dashboard's own.
-- scans kv: a probe checks the whole installation
select s.tenant, '', s.namespace, '{}'::text[], count(*) over ()
from (select distinct * from (select tenant, namespace from waggle.kv where namespace <> 'submitted forms' limit 1000) r) s
order by 1, 2, 3 limit $1::int
