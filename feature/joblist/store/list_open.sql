-- ListOpen: up to $5 rows of group $1's open messages that may be leased if $2, in a retry delay if $3, or waiting for a worker or
-- their key if $4. One whose lease or delay has just ended may be any of them. $6 adds those that have had a failed attempt, or
-- whose lease has just expired. Locks nothing.
select o.partition_id, o.first_offset, o.members
from waggle.open_message o
where o.group_id = $1 and (
  $2::boolean and o.leased
  or $3::boolean and o.due_at is not null and (not o.leased or o.due_at <= now())
  or $4::boolean and (o.due_at is null or o.due_at <= now())
  or $6::boolean and (o.failures + o.expiries > 0 or o.leased and o.due_at <= now()))
limit $5::int
