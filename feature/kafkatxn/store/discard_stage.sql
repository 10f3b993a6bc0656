-- DiscardStage: leaves the rows of stage $1 to the leader's purge job.
insert into waggle.purge (partition_id) values ($1)
