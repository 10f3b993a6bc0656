-- Repair: takes back the times from which the statistics look for new segments, and the mesh's key rotation waits.
-- The step happened a little before $1, when it was noticed. Waits for these two rows.
with statistics as (
  update waggle.statistics_pass set appended = $1::timestamptz - interval '1 minute' where appended > clock_timestamp()
), rotation as (
  update waggle.installation set mesh_step_at = clock_timestamp() where mesh_step_at > clock_timestamp()
)
select null::timestamptz
