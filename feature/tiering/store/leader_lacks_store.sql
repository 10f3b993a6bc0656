-- LeaderLacksStore. Locks nothing.
select exists (
  select from waggle.leader l join waggle.broker b on b.start_id = l.start_id
  where b.left_at is null and coalesce(b.object_store, '') = '')
