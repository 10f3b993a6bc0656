-- prepareFlush: while the server waits for the end of a flush it does not count as idle, so the whole transaction is bounded, by twice what a
-- flush may last. PostgreSQL can do that since version 17; before, EndStuckSessions is all there is. Locks nothing.
select set_config('transaction_timeout', '30000', false) where current_setting('server_version_num')::int >= 170000
