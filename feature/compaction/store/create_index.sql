-- CreateIndex: an empty index for queue $1, with salt $2 and encryption key $3. Discovery stands still while no index is
-- in use, so the first one restarts it at the safe point $4.
-- scans compaction_index: it stops at the first index that is in use
with restarted as (
  update waggle.compaction_state set discovered_until = $4::timestamptz
  where not exists (select from waggle.compaction_index x where x.queue_id is not null)
)
insert into waggle.compaction_index (queue_id, salt, key_id) values ($1::bigint, $2::bytea, $3::text)
on conflict (queue_id) do nothing
