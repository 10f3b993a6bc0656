-- For filtering the audit trail by action.
create index concurrently if not exists audit_entry_action on waggle.audit_entry (tenant, action, recorded_at, id)
