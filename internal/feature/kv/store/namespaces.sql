-- Namespaces: the first 10,000, with their numbers of live keys. Locks nothing.
select namespace, count(*) from waggle.kv
where tenant = $1 and (expires_at is null or expires_at > now())
group by namespace order by namespace limit 10000
