-- ReadState. An adoption holds only for the cluster that made it, and not for that cluster's copies. Locks nothing.
-- A database on which no broker has started has no cluster ID yet, and owns nothing.
-- scans object: it stops at the first row
select t.location, t.delete_delay,
       array[coalesce(i.cluster_id::text, '00000000-0000-0000-0000-000000000000')]
         || case when t.adopted_by = i.cluster_id then t.adopted end,
       t.deletion_stopped, t.move_error,
       exists (select from pg_index x where x.indexrelid = to_regclass('waggle.segment_object') and x.indisvalid),
       exists (select from waggle.object),
       clock_timestamp(),
       coalesce((select s.value #>> '{}' from waggle.setting s
                 where s.name = 'object_store_marker' and t.location <> ''), '')
from waggle.object_state t left join waggle.installation i on true
