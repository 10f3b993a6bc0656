-- Statistics.Batch, once in a term: deletes the sums of queues that are gone. Release 0.6.0 and earlier could leave them.
-- Skips locked rows.
-- scans queue_stat: it runs once in a leader's term
delete from waggle.queue_stat
where ctid = any (array(
  select s.ctid from waggle.queue_stat s
  where (select true from waggle.queue q where q.id = s.queue_id) is null
  limit 1000 for update skip locked))
