-- RecordUses: a broker's batch of last uses. It locks the keys in the order of their IDs, and leaves the version alone.
with later as (
  select k.id, u.at
  from waggle.api_key k join unnest($1::uuid[], $2::timestamptz[]) u (id, at) on u.id = k.id
  where k.used_at is null or k.used_at < u.at
  order by k.id
  for update of k
)
update waggle.api_key k set used_at = later.at from later where k.id = later.id
