-- checkAPIKeys: the name of an API key. Locks nothing.
-- scans api_key: a migration command checks the whole installation
select name from waggle.api_key order by name limit 1
