-- DB.writeLong: a transaction pooler may lend a connection that has the limit of flushes (flush_limit). Locks nothing.
select set_config('transaction_timeout', '0', true) where current_setting('server_version_num')::int >= 170000
