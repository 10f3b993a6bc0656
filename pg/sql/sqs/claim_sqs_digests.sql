-- ClaimSQSDigests: records the distinct digests $2 of queue $1 with the message IDs $3, for $4 seconds. Returns each digest with
-- the message that holds it, which is an earlier one unless that has expired or was purged (forget_sqs_sends.sql). Locks the rows
-- in order, after the partitions.
insert into waggle.sqs_digest as d (queue_id, digest, message_id, expires_at)
select $1, n.digest, n.message_id, clock_timestamp() + $4::int * interval '1 second'
from unnest($2::uuid[], $3::uuid[]) as n (digest, message_id)
order by n.digest
on conflict (queue_id, digest) do update
set (message_id, expires_at) = (
  select case when holder.released then excluded.message_id else d.message_id end,
         case when holder.released then excluded.expires_at else d.expires_at end
  from (
    -- The first six bytes of a message ID are the Unix millisecond of its append.
    select d.expires_at <= now()
           or ('x' || encode(substr(uuid_send(d.message_id), 1, 6), 'hex'))::bit(48)::bigint * 1000
              < (select (q.options ->> 'sqsDedupSince')::bigint from waggle.queue q where q.id = $1) as released
  ) holder
)
returning d.digest, d.message_id
