-- Upsert: schedules or replaces timers, and locks them in sorted order. Returns for each message ID whether its
-- timer is new, and when it is due: after the delay $14 or, if that is null, at the time $13.
-- Those with the message IDs $15 replace only timers of the same subject, and are otherwise missing from the result.
insert into waggle.timer as t (tenant, queue, timer_key, message_id, partition, transaction_id, producer_sub, content, size, zstd, sealed,
                               encrypted, deliver_at, due_at, stamp)
select tenant, queue, timer_key, message_id, partition, transaction_id, coalesce(producer_sub, ''), content, size, zstd, sealed,
  encrypted, due_at, due_at, case when delay is not null then now() end
from unnest($1::uuid[], $2::text[], $3::text[], $4::uuid[], $5::text[], $6::text[], $7::bytea[], $8::bytea[], $9::int[], $10::boolean[],
            $11::boolean[], $12::boolean[], $13::timestamptz[], $14::interval[])
  as n(tenant, queue, timer_key, message_id, partition, transaction_id, producer_sub, content, size, zstd, sealed, encrypted, named_at,
       delay),
  lateral (select coalesce(now() + delay, named_at) as due_at) d
order by tenant, queue collate "C", timer_key collate "C"
on conflict (tenant, queue, timer_key) do update
set message_id = excluded.message_id, partition = excluded.partition, transaction_id = excluded.transaction_id,
  producer_sub = excluded.producer_sub, content = excluded.content, size = excluded.size, zstd = excluded.zstd, sealed = excluded.sealed,
  encrypted = excluded.encrypted, deliver_at = excluded.deliver_at, due_at = excluded.due_at, attempts = 0, last_error = null,
  updated_at = now(), stamp = excluded.stamp
where t.producer_sub = excluded.producer_sub or excluded.message_id <> all($15::uuid[])
returning message_id, t.xmax = 0, deliver_at
