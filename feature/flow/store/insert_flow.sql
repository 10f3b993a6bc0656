-- Insert: stores a flow unless its ID is taken, or one of the groups $13 is gone. One without jobs has ended. Runs after the partition
-- locks. Locks the groups by ID, so that a change of their mode either sees the flow, or comes first and has renumbered them.
with held as materialized (
  select g.id from unnest($13::bigint[]) as i (id)
  cross join lateral (select g.id from waggle.consumer_group g where g.id >= i.id and g.id <= i.id order by g.id desc limit 1 for key share) g
)
insert into waggle.flow (ref, tenant, bytes, stage, running, continues, id, name, owner, queues, stage_sizes, singles, ended_at)
select $1::uuid, $2::uuid, $3::bigint, $4::int, $5::int, $6::boolean, $7::text, $8::text, $9::bytea, $10::text[], $11::int[],
       $12::boolean[], case when $5::int = 0 then now() end
where (select count(*) from held) = cardinality($13::bigint[])
on conflict do nothing
