-- Update, under lock_group.sql: creates or changes member $3. Null metadata ($16) or a null assignment ($17) keeps what is
-- stored. A heartbeat may have been recorded since the member was read.
insert into waggle.kafka_member as m (tenant, group_name, id, instance_id, client_id, host, session_timeout, rebalance_timeout,
                                      protocols, digest, size, pending, joined, synced, seen_at, metadata, assignment)
values ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17)
on conflict (tenant, group_name, id) do update
set client_id = excluded.client_id, host = excluded.host, session_timeout = excluded.session_timeout,
    rebalance_timeout = excluded.rebalance_timeout, protocols = excluded.protocols, digest = excluded.digest, size = excluded.size,
    pending = excluded.pending, joined = excluded.joined, synced = excluded.synced, seen_at = greatest(m.seen_at, excluded.seen_at),
    metadata = coalesce(excluded.metadata, m.metadata), assignment = coalesce(excluded.assignment, m.assignment)
