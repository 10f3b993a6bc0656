-- checkAPIKeys: the name of an API key. Locks nothing.
select name from waggle.api_key order by name limit 1
