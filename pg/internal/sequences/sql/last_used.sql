-- last: what last_selected.sql returns, with only the usage privilege. A sequence that was restarted and not used since reads as 0.
select coalesce(pg_sequence_last_value({sequence}::regclass), 0)
