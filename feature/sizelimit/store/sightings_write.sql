-- WriteSightings: stores the sightings $2 and the newest append times $3 of the partitions $1, and deletes those of the partitions $4.
-- Locks those rows.
with gone as (
  delete from waggle.setting where name = any (array(select 'clock:log:' || id from unnest($4::bigint[]) as id))
)
insert into waggle.setting (name, value, changed_at)
select 'clock:log:' || i.id, i.document::jsonb, i.newest
from unnest($1::bigint[], $2::text[], $3::timestamptz[]) as i (id, document, newest)
on conflict (name) do update set value = excluded.value, changed_at = excluded.changed_at
