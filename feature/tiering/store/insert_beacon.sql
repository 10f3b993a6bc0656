-- InsertBeacon: records the beacon $1 with the delay $2. Beacons of another server process or cluster ID become inherited.
-- Locks beacon rows.
with here as materialized (
  select concat(i.cluster_id, ' ', extract(epoch from pg_postmaster_start_time())) as writer from waggle.installation i
), inherited as (
  update waggle.object_beacon set inherited_at = now() where inherited_at is null and writer <> (select writer from here)
)
insert into waggle.object_beacon (name, delete_delay, writer) select $1::text, $2::interval, writer from here
