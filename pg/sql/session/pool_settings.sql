-- DB.open, once per pooled connection: how long the server waits for a broker in the middle of a transaction, whose locks others want. The
-- settings of TCP are for a host that is gone; on a local socket they do nothing. Locks nothing.
select set_config('tcp_keepalives_idle', '5', false), set_config('tcp_keepalives_interval', '2', false),
       set_config('tcp_keepalives_count', '3', false), set_config('tcp_user_timeout', '15000', false),
       set_config('idle_in_transaction_session_timeout', '15000', false)
