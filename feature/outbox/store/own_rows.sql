(select "sequence" as sequence, "id"::text as id, coalesce("topic"::text, '') as topic, coalesce("key"::text, '') as key,
   "payload" as payload, "headers" as headers, null::bigint as schema_version,
   "scheduled_at" as scheduled_at, "created_at" as created_at, "last_error" as last_error, "state" in ('pending', 'processing') as pending,
   "state" = 'pending' as unclaimed, "state" = 'dead' as failed, coalesce("state" = 'processing' and "lease_expires_at" > now(), false) as claimed,
   "state" = 'processing' as processing, "state" in ('pending', 'processing') as walked, xmin as version, 0 as due_order
 from "outbox")
