-- ExpireSQSDigests: deletes up to $1 expired rows. Skips locked rows, which a send may be renewing. Locking a row checks its latest
-- version again, so a renewal that commits during the statement keeps its row too.
-- $2 and the result are those of package sweep.
with deleted as (
  delete from waggle.sqs_digest
  where ctid = any (array(
    select ctid from waggle.sqs_digest
    where expires_at >= coalesce(($2::jsonb ->> 'sqs_digest')::timestamptz, '-infinity') and expires_at <= now()
    order by expires_at limit $1 for update skip locked))
  returning expires_at
)
select 'sqs_digest', count(*), to_jsonb(max(expires_at)) from deleted
