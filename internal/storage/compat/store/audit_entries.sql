-- Probe: one row if the audit trail has an entry.
-- scans audit_entry: a probe checks the whole installation
select '00000000-0000-0000-0000-000000000000'::uuid, '', '', '{}'::text[], 1 from waggle.audit_entry limit least($1::int, 1)
