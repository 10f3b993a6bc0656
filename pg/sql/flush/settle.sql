-- DB.Settle, and recover once a lost commit is found: a commit may be known here while the standbys that it had to wait for have never seen
-- it, because that wait ends with its session. This writes a record to the log that a commit has to wait for in the same way, after the
-- other one. Without such standbys there is nothing to wait for.
select pg_logical_emit_message(true, 'waggle', '')::text where current_setting('synchronous_standby_names') <> ''
