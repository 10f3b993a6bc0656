-- Bundle at its first try: what others hold for longer is waited for in turns (Broker.joint).
select set_config('lock_timeout', '200ms', true)
