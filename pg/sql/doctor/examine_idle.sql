-- Examination.Unread: whether the schema has idle periods. Locks nothing.
select to_regclass('waggle.idle_period') is not null
