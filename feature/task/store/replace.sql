-- Replace: stores the value with digest $2 of tenant $1, if it has no row, or its newest job is $3 and its request is $8 unless
-- that is null. Locks the row, after partitions.
insert into waggle.unique_job as u (tenant, digest, message_id, owner, request, jobs, check_at)
values ($1, $2, $4, $5, $6, $7::text::jsonb, now() + interval '25 hours')
on conflict (tenant, digest) do update
set message_id = excluded.message_id, owner = excluded.owner, request = excluded.request, jobs = excluded.jobs
where u.message_id = $3 and (u.request = $8::text) is not false
