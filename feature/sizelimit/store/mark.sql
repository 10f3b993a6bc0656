-- Mark: sets the marker of the queues $1 to $3, or removes it for 0, if they still have the versions $2. The new version makes
-- every broker's next append read the queue. Locks the queues in ID order.
with locked as materialized (
  select q.id, m.full_at
  from unnest($1::bigint[], $2::bigint[], $3::bigint[]) as m (id, version, full_at)
  join waggle.queue q on q.id = m.id and q.version = m.version
  order by q.id for no key update of q
), changed as (
  update waggle.queue q
  set options = case when l.full_at = 0 then q.options - 'fullAt' else q.options || jsonb_build_object('fullAt', l.full_at) end,
      version = q.version + 1
  from locked l where q.id = l.id
  returning q.id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), id), 'null' from changed on conflict do nothing
)
select from changed
