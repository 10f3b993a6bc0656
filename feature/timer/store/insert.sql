-- Insert: stores the timers whose keys are free, in sorted order, and returns for each what upsert.sql does. Of several
-- with one key, the first wins. It waits for a firing that has removed such a timer, and locks no existing one.
insert into waggle.timer (tenant, queue, timer_key, message_id, partition, transaction_id, producer_sub, content, size,
                          zstd, sealed, encrypted, deliver_at, due_at, stamp)
select tenant, queue, timer_key, message_id, partition, transaction_id, coalesce(producer_sub, ''), content, size,
  zstd, sealed, encrypted, due_at, due_at, case when delay is not null then now() end
from unnest($1::uuid[], $2::text[], $3::text[], $4::uuid[], $5::text[], $6::text[], $7::bytea[], $8::bytea[], $9::int[],
            $10::boolean[], $11::boolean[], $12::boolean[], $13::timestamptz[], $14::interval[]) with ordinality
  as n(tenant, queue, timer_key, message_id, partition, transaction_id, producer_sub, content, size, zstd, sealed,
       encrypted, named_at, delay, ord),
  lateral (select coalesce(now() + delay, named_at) as due_at) d
order by tenant, queue collate "C", timer_key collate "C", ord
on conflict (tenant, queue, timer_key) do nothing
returning message_id, true, deliver_at
