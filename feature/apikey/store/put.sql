-- Put: creates a key or replaces its secrets and expiry, after advance.sql. It locks the key.
insert into waggle.api_key (id, tenant, name, operator, role, grants, hash, retiring, created_at, expires_at)
values ($1, $2, $3, $4, $5, $6, $7, $8::text::jsonb, $9, $10)
on conflict (id) do update set hash = excluded.hash, retiring = excluded.retiring, expires_at = excluded.expires_at
