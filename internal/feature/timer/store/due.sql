-- Due: about $1 due timers and $2 bytes, in equal shares per tenant. If the oldest timers fill the batch, tenants behind them are found
-- by skipping through the index. The row comparisons keep the planner on that index. Locks nothing.
--
-- Each row begins with the time, and with when the next timer outside the batch is due. That is in the past if the batch
-- has left out a due timer. An empty batch has one row without a timer.
-- While there are full queues, due_except.sql takes the place of the marks.
with recursive oldest as materialized (
  select tenant from waggle.timer where due_at <= now() /*except*/ order by due_at limit $1::int
), every_tenant as (
  (select tenant, due_at from waggle.timer
   where due_at is not null and (select count(*) from oldest) = $1::int order by tenant, due_at limit 1)
  union all
  select n.* from every_tenant e,
  lateral (select tenant, due_at from waggle.timer where due_at is not null and tenant > e.tenant order by tenant, due_at limit 1) n
), tenants as (
  select tenant from oldest union select tenant from every_tenant where due_at <= now()
), shares as (
  select t.*, sum(t.size + 256) over (partition by t.tenant order by t.due_at, t.message_id) as tenant_bytes
  from tenants,
  lateral (
    select * from waggle.timer
    where tenant = tenants.tenant and due_at is not null and (tenant, due_at) <= (tenants.tenant, now()) /*except*/
    order by due_at, message_id limit (select greatest($1::int / greatest(count(*), 1), 1) from tenants)) t
), batch as materialized (
  select * from (select *, sum(size + 256) over (order by tenant_bytes - size, due_at, message_id) as bytes from shares) sized
  where bytes <= $2::bigint
), following as materialized (
  select coalesce((select due_at from waggle.timer where due_at is not null /*except*/
                   order by due_at offset (select count(*) from batch) limit 1), now() + interval '1 hour') as next_at
)
select now(), next_at, tenant is not null,
  tenant, queue, timer_key, partition, transaction_id, message_id, producer_sub, content, size, zstd, sealed, encrypted,
  deliver_at, due_at is null, attempts, last_error, created_at, updated_at
from following left join batch on true
order by due_at, message_id
