-- Ready: the database's time. Locks nothing.
select clock_timestamp()
