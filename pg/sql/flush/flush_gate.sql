-- First statement of every flush (Flush), bundle and other writing transaction (DB.write). Fails with WG0023 in a cast that cannot succeed when a floor has been
-- raised above what this build knows: $1 system, $2 record format. The xid decides an unknown outcome later; the clock is what
-- de-duplication goes by. The last column tells whether commits wait for synchronous standbys (settle.sql).
-- Unless $3 is 0, the later statements wait that many milliseconds for a lock.
select pg_current_xact_id()::text::bigint, clock_timestamp(),
       case when system_floor > $1::int then ('WG0023 system floor ' || system_floor)::int end,
       case when record_floor > $2::int then ('WG0023 record floor ' || record_floor)::int end,
       current_setting('synchronous_standby_names') <> ''
from waggle.gate
where case when $3::int = 0 then true else set_config('lock_timeout', $3::text, true) <> '' end
