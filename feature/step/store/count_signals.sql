-- CountSignals: the signals of tenant $1. Locks nothing.
select count(*) from waggle.signal g where g.tenant = $1
