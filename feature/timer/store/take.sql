-- Take: removes the timers that have not been replaced, and returns their indexes. Runs after the partition locks and skips locked timers.
with locked as (
  select k.n, t.ctid as row_id
  from unnest($1::uuid[], $2::text[], $3::text[], $4::uuid[], $5::timestamptz[]) with ordinality
    as k(tenant, queue, timer_key, message_id, deliver_at, n),
  lateral (
    select ctid from waggle.timer
    where (tenant, queue, timer_key, message_id) = (k.tenant, k.queue, k.timer_key, k.message_id)
      and deliver_at = k.deliver_at -- a postponed or debounced push keeps its message ID
    for update skip locked) t
), removed as (
  delete from waggle.timer where ctid = any(array(select row_id from locked)) returning ctid
)
select n - 1 from locked where (select count(*) from removed) = (select count(*) from locked)
