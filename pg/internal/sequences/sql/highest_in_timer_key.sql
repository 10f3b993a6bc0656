-- highest: the highest queue ID in the key of a held timer; see pg.HeldKeyPrefix. Clients name other timers freely.
-- scans timer: the highest ID in use can be in any row
select coalesce(max(substring(timer_key from '^sqs:([0-9]{1,18}):')::bigint), 0)
from waggle.timer
where starts_with(timer_key, 'sqs:') and right(timer_key, 36) = message_id::text
