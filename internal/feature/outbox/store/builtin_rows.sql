(select sequence, id::text, topic, coalesce(key, '') as key, payload, headers, schema_version, scheduled_at,
   created_at, last_error, last_error is null as pending, last_error is null as unclaimed, last_error is not null as failed, false as claimed,
   false as processing, true as walked, xmin as version
 from waggle.outbox)
