-- LoadFired and ReadHolds: what the schedules with the tenants $1 and names $2 remember, and their indexes in those. Locks nothing.
-- The columns of migration.DeclaredSchedules have no table name, so that they are null without it.
select i.ord::int - 1, s.*
from unnest($1::uuid[], $2::text[]) with ordinality as i (tenant, name, ord)
cross join (select null::timestamptz as owed_from, null::text as paused_reason) absent
cross join lateral (
  select s.fired_until, s.last_message, case when (owed_from <= s.last_at) is not true then owed_from end,
         coalesce(case when s.next_at is null then paused_reason end, '')
  from waggle.schedule s where s.tenant = i.tenant and s.name = i.name limit 1) s
