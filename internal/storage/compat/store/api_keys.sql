-- Probe: the API keys.
-- scans api_key: a probe checks the whole installation
select tenant, '', name, '{}'::text[], count(*) over () from waggle.api_key order by tenant, name limit $1::int
