-- SpoolCheckpoint. Checkpoints are settings, so that the spool works before an upgrade is finalized. Locks nothing.
select coalesce((select s.value ->> 'stored' from waggle.setting s where s.name = 'spool:' || $1::text), '')
