-- Fenced.Join, before the fence: a frozen leader must not hold the fence, which the next leader waits for. Locks nothing.
select set_config('idle_in_transaction_session_timeout', '2000', true)
