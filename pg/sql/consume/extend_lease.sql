-- ExtendLease, under lock_lease.sql: renews every live cursor under lease $1: the one it names ($2, 0 for none) and those of
-- its row. Never shortens. If the stamp is in the future, the old lease counts as granted now.
-- Also returns the names of the queue and the group, of which a lease has one each.
with named as (
  select $2::bigint as id where $2 > 0
  union
  select unnest(l.cursor_ids) from waggle.lease l where l.id = $1
), held as materialized (
  select c.place, c.group_id, q.name as queue from named i
  cross join lateral (
    select c.ctid as place, c.partition_id, c.group_id, c.lease, c.lease_expires_at from waggle.cursor c
    where c.id >= i.id and c.id <= i.id order by c.id desc limit 1
  ) c
  cross join lateral (select p.queue_id from waggle.partition p where p.id = c.partition_id limit 1) p
  cross join lateral (select q.name, q.tenant from waggle.queue q where q.id = p.queue_id limit 1) q
  where c.lease = $1 and c.lease_expires_at > clock_timestamp() and q.tenant = $3
), renewed as (
  update waggle.cursor c
  set stamp = case when c.stamp <= clock_timestamp() and c.lease_expires_at > clock_timestamp() + make_interval(secs => $4)
                           then c.stamp else clock_timestamp() end,
      lease_expires_at = greatest(c.lease_expires_at - greatest(c.stamp - clock_timestamp(), '0'),
                                  clock_timestamp() + make_interval(secs => $4))
  from held h where c.ctid = h.place
  returning c.partition_id, c.group_id, c.lease_expires_at
), kept as (
  update waggle.lease l set expires_at = greatest(l.expires_at, clock_timestamp() + make_interval(secs => $4))
  where l.id = $1 and exists (select from renewed)
)
select count(*), min(r.lease_expires_at), (select h.queue from held h limit 1),
       (select (select g.name from waggle.consumer_group g where g.id >= h.group_id and g.id <= h.group_id order by g.id desc limit 1)
        from held h limit 1)
from renewed r
