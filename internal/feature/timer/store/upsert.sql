-- Upsert: schedules or replaces timers, and locks them in sorted order. Returns for each message ID whether its timer is new.
-- Those with the message IDs $15 replace only timers of the same subject, and are otherwise missing from the result.
insert into waggle.timer as t (tenant, queue, timer_key, message_id, partition, transaction_id, producer_sub, content, size, zstd, sealed,
                               encrypted, deliver_at, due_at /*stamp , stamp stamp*/)
select tenant, queue, timer_key, message_id, partition, transaction_id, coalesce(producer_sub, ''), content, size, zstd, sealed,
  encrypted, deliver_at, deliver_at /*stamp , stamp stamp*/
from unnest($1::uuid[], $2::text[], $3::text[], $4::uuid[], $5::text[], $6::text[], $7::bytea[], $8::bytea[], $9::int[], $10::boolean[],
            $11::boolean[], $12::boolean[], $13::timestamptz[], $14::timestamptz[])
  as n(tenant, queue, timer_key, message_id, partition, transaction_id, producer_sub, content, size, zstd, sealed, encrypted, deliver_at,
       stamp)
order by tenant, queue collate "C", timer_key collate "C"
on conflict (tenant, queue, timer_key) do update
set message_id = excluded.message_id, partition = excluded.partition, transaction_id = excluded.transaction_id,
  producer_sub = excluded.producer_sub, content = excluded.content, size = excluded.size, zstd = excluded.zstd, sealed = excluded.sealed,
  encrypted = excluded.encrypted, deliver_at = excluded.deliver_at, due_at = excluded.due_at, attempts = 0, last_error = null,
  updated_at = now() /*stamp , stamp = excluded.stamp stamp*/
where t.producer_sub = excluded.producer_sub or excluded.message_id <> all($15::uuid[])
returning message_id, t.xmax = 0
