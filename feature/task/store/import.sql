-- Import: stores the values with the digests $2 of tenant $1, unless a row's newest job has a later message ID than $3. It returns
-- the queues of the newest jobs that the rows had. Locks the rows in order.
with stored as (
  insert into waggle.unique_job as u (tenant, digest, message_id, owner, request, jobs, check_at)
  select distinct on (i.digest) $1::uuid, i.digest, i.message_id, i.owner, i.request, i.jobs::jsonb, now() + interval '25 hours'
  from unnest($2::bytea[], $3::uuid[], $4::bytea[], $5::text[], $6::text[]) as i (digest, message_id, owner, request, jobs)
  order by i.digest
  on conflict (tenant, digest) do update
  set message_id = excluded.message_id, owner = excluded.owner, request = excluded.request, jobs = excluded.jobs,
      check_at = excluded.check_at
  where u.message_id <= excluded.message_id
)
select distinct u.jobs -> 0 ->> 'queue'
from unnest($2::bytea[]) as i (digest)
cross join lateral (select u.jobs from waggle.unique_job u where u.tenant = $1 and u.digest = i.digest limit 1) u
