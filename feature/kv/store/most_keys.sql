-- MostKeys: an upper bound for the keys of all tenants. A row takes more than 64 bytes, and its entry in the primary key at
-- least 36. Reads no page and locks nothing.
select least(pg_relation_size('waggle.kv') / 64, pg_relation_size('waggle.kv_pkey') / 36)
