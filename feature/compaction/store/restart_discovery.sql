-- RestartDiscovery: after the server's clock went back, segments may be stamped below discovered_until. Discovery
-- restarts at the safe point $1, and every index lists its partitions again.
-- scans compaction_index: it changes every row
with relisted as (
  update waggle.compaction_index set listed = false, listed_name = null
)
update waggle.compaction_state set discovered_until = $1::timestamptz
