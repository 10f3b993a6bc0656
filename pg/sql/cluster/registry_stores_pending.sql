-- ObjectStoresPending: whether migration $1 is little more than a heartbeat old, and a broker from before it, heard within $2, has named
-- no object store. Locks nothing.
select exists (
  select from waggle.schema_step m, waggle.broker b
  where m.scope = 'system' and m.version = $1::int and m.applied_at > clock_timestamp() - interval '7 seconds'
    and b.started_at < m.applied_at and b.left_at is null and b.seen_at > clock_timestamp() - $2::interval
    and to_jsonb(b) ->> 'object_store' is null
)
