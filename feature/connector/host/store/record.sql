-- Record: stores the digests $1 for $2 seconds, and returns those that were new or had expired. Runs after the partition locks, and
-- locks the rows in sorted order.
insert into waggle.source_key as k (digest, expires_at)
select digest, clock_timestamp() + make_interval(secs => $2) from unnest($1::uuid[]) as digest order by digest
on conflict (digest) do update set expires_at = excluded.expires_at where k.expires_at <= clock_timestamp()
returning digest
