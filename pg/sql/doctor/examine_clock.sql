-- Examination.ClockStep: the size and age of the step that feature/clock has recorded, or zeros. Locks nothing.
select coalesce((s.value ->> 'nanoseconds')::float8 / 1e9 * interval '1 second', '0'),
       coalesce(clock_timestamp() - (s.value ->> 'at')::timestamptz, '0')
from (select) always
left join waggle.setting s on s.name = 'clock:step'
