-- Switches: one bit for each name in $1 that is on. Locks nothing.
select coalesce(bit_or(1 << (array_position($1::text[], s.name) - 1)), 0)
from waggle.setting s where s.name = any($1::text[]) and s.value = 'true'::jsonb
