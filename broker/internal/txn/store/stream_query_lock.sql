-- RegisterStream: locks the query of the name, if there is one.
select q.id, q.config_hash, q.source_queue from waggle.stream_query q where q.tenant = $1::uuid and q.name = $2::text for update
