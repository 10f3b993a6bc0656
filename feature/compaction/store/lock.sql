-- Lock, first in each of the job's transactions: only one of them runs at a time. Locks the state row.
select discovered_until, clock_timestamp() from waggle.compaction_state for no key update
