(select sequence, id::text, topic, coalesce(key, '') as key, payload, headers, schema_version, scheduled_at,
   created_at, last_error, coalesce(last_error is null, false) as pending, -- the coalesce keeps a walk off outbox_due
   last_error is null as unclaimed, last_error is not null as failed, false as claimed,
   false as processing, true as walked, xmin as version,
   sequence as due_order -- as a second sort key, it prefers outbox_due to outbox_scheduled, which has the failed rows
 from waggle.outbox)
