-- Now. Locks nothing.
select clock_timestamp()
