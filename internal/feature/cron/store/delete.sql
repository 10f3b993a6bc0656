-- Delete: returns the schedule's queue. Locks the schedule.
delete from waggle.schedule where tenant = $1 and name = $2 returning queue
