-- Read: the clock, the latest times that it is known to have shown, and the last recorded step. Locks nothing.
select clock_timestamp(),
       coalesce((select s.changed_at from waggle.setting s where s.name = 'clock:shown'), now()),
       coalesce((select max(greatest(b.seen_at, b.left_at)) from waggle.broker b), now()),
       coalesce((select s.value from waggle.setting s where s.name = 'clock:step'), '{}')
