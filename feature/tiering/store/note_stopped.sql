-- NoteStopped. Locks the state row.
update waggle.object_state set deletion_stopped = $1::text
