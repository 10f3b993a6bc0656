-- Adopt: adds the cluster IDs $1 to those whose objects this cluster deletes. Locks the state row.
update waggle.object_state t
set adopted = array(select distinct unnest($1::text[] || case when t.adopted_by = i.cluster_id then t.adopted end)),
    adopted_by = i.cluster_id
from waggle.installation i
