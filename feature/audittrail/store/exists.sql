-- Insert: whether the table exists. A broker's cached schema version lags behind a migration. Locks nothing.
select to_regclass('waggle.audit_entry') is not null
