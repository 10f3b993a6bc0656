-- Probe: the brokers that have registered a spool directory.
select '00000000-0000-0000-0000-000000000000'::uuid, '', value ->> 'broker', '{}'::text[], count(*) over ()
from waggle.setting where name like 'spooldir:%'
group by 3 order by 3 limit $1::int
