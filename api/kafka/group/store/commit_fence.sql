-- Commit, after the group's turn: share-locks group $2 of tenant $1, first in the lock order, so that no rebalance or seek
-- commits before the offsets do.
select g.phase, g.generation, g.protocol_type, g.leader
from waggle.kafka_group g where g.tenant = $1 and g.name = $2 for share
