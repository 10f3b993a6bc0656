-- Due: about $1 due timers and $2 bytes, among those that are due from $3 on or were written from $4 on. Without the index
-- timer_backdated, or if $3 is null, it has no lower bound. The additions keep the planner on that index. Locks nothing.
--
-- If more than $1 are due, tenants get equal shares. They are found by skipping through timer_tenant_due, and the row
-- comparisons keep the planner on that index.
--
-- Each row begins with the time, the oldest due time, and when the next timer outside the batch is due, at most a second ahead.
-- That is in the past if the batch may have left out a due timer. An empty batch has one row without a timer.
-- While there are full queues, due_except.sql takes the place of the marks.
-- scans timer: the first step of the skip through timer_tenant_due takes one row
with recursive bound as materialized (
  select (select $3::timestamptz from pg_index where indexrelid = to_regclass('waggle.timer_backdated') and indisvalid) as due_from
), found as materialized (
  (select * from waggle.timer
   where due_at >= (select coalesce(due_from, '-infinity') from bound) and due_at <= now() /*except*/
   order by due_at limit $1::int + 1)
  union all
  (select * from waggle.timer
   where (select due_from from bound) is not null
     and due_at < updated_at and updated_at >= $4::timestamptz and due_at + interval '0' < least($3, now()) /*except*/
   order by updated_at limit $1::int + 1)
), extent as materialized (
  select count(*) as timers, count(*) > $1::int as crowded, least(min(due_at), case when count(*) > $1::int then (
    select min(due_at) from (
      select due_at from waggle.timer
      where (select due_from from bound) is not null and due_at < updated_at and updated_at >= $4::timestamptz
        and due_at + interval '0' < $3 /*except*/
      order by updated_at) backdated) end) as oldest
  from found
), every_tenant as (
  (select tenant, due_at from waggle.timer
   where (select crowded from extent) and due_at >= (select oldest from extent) order by tenant, due_at limit 1)
  union all
  select n.* from every_tenant e,
  lateral (select tenant, due_at from waggle.timer
           where tenant > e.tenant and due_at >= (select oldest from extent) order by tenant, due_at limit 1) n
), tenants as materialized (
  select tenant from every_tenant where due_at <= now()
), candidates as (
  select * from found where not (select crowded from extent)
  union all
  select t.* from tenants,
  lateral (
    select * from waggle.timer
    where tenant = tenants.tenant and due_at >= (select oldest from extent) and (tenant, due_at) <= (tenants.tenant, now()) /*except*/
    order by due_at, message_id limit (select greatest($1::int / greatest(count(*), 1), 1) from tenants)) t
), shares as (
  select *, sum(size + 256) over (partition by tenant order by due_at, message_id) as tenant_bytes from candidates
), batch as materialized (
  select * from (select *, sum(size + 256) over (order by tenant_bytes - size, due_at, message_id) as bytes from shares) sized
  where bytes <= $2::bigint
), following as materialized (
  select oldest, case when crowded or timers > (select count(*) from batch) then oldest else coalesce((
    select due_at from waggle.timer where due_at > now() and due_at < now() + interval '1 second' /*except*/
    order by due_at limit 1), now() + interval '1 second') end as next_at
  from extent
)
select now(), oldest, next_at, tenant is not null,
  tenant, queue, timer_key, partition, transaction_id, message_id, producer_sub, content, size, zstd, sealed, encrypted,
  deliver_at, due_at is null, attempts, last_error, created_at, updated_at
from following left join batch on true
order by due_at, message_id
