-- RequestIndex: makes the job that builds indexes due. Locks its row.
update waggle.job set next_due = least(next_due, clock_timestamp()) where name = 'indexes'
