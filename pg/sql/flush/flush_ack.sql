-- Flush (c), first half: moves the cursors of acks whose offsets the broker resolved from memory and that complete
-- everything up to upto under a lease; at most one ack a cursor. One that a neighbour holds is skipped, so that nothing waits here.
-- Answers the state before the move, and whether it was made; a cursor skipped or gone is missing. Cursors are read from the end of
-- the index and updated where they were found, as in flush_claim_each.sql.
with locked as materialized (
  select c.*, i.upto, i.reset_retry, coalesce(c.live and c.lease = i.lease and i.upto > c.committed and i.upto <= c.batch_end, false) as accept
  from unnest($1::bigint[], $2::uuid[], $3::bigint[], $4::boolean[]) as i (cursor_id, lease, upto, reset_retry)
  cross join lateral (
    select c.id, c.ctid as place, c.committed, c.batch_end, c.lease, c.lease_expires_at > clock_timestamp() as live
    from waggle.cursor c
    where c.id >= i.cursor_id and c.id <= i.cursor_id
    order by c.id desc limit 1
    for no key update skip locked
  ) c
), moved as (
  update waggle.cursor c
  set committed = l.upto,
      batch_end = case when l.upto < l.batch_end then c.batch_end end,
      lease = case when l.upto < l.batch_end then c.lease end,
      lease_expires_at = case when l.upto < l.batch_end then c.lease_expires_at end,
      retry = case when l.upto < l.batch_end and not l.reset_retry then c.retry else 0 end
  from locked l
  where l.accept and c.ctid = l.place
  returning l.id, l.committed, l.batch_end, true as leased, true as moved
)
select * from moved
union all
select l.id, l.committed, coalesce(l.batch_end, -1), coalesce(l.live and l.lease is not null, false), false from locked l where not l.accept
