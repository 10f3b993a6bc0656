-- Statistics.Batch: for each table that the planner takes for less than a tenth of what it is, the statement that corrects this. One
-- that was empty at its last vacuum counts as empty until it is analyzed, however much was written since, and its indexes are then read
-- as a whole for each row that is looked up. Autovacuum gets to it within a minute or more, and alone to tables of another role. Locks
-- nothing.
select format('analyze (skip_locked) waggle.%I', c.relname)
from pg_class c
where c.relnamespace = 'waggle'::regnamespace and c.relkind = 'r' and c.reltuples >= 0 and pg_has_role(c.relowner, 'usage')
  and pg_stat_get_live_tuples(c.oid) > 1000
  and pg_stat_get_live_tuples(c.oid) > 10 * c.reltuples / greatest(c.relpages, 1)
      * (pg_relation_size(c.oid) / current_setting('block_size')::int)
order by c.relname
