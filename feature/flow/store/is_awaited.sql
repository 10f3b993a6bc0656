-- IsAwaited: whether flow $1 is marked as one that a job waits for. Locks nothing.
select (select f.awaited from waggle.flow f where f.ref = $1) is true
