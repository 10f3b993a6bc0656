-- Examination.Hidden: how many sessions in this database do not show this role what they do. Locks nothing.
select count(*)::int from pg_stat_activity
where datname = current_database() and query = '<insufficient privilege>'
