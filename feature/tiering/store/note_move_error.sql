-- NoteMoveError. Locks the state row.
update waggle.object_state set move_error = $1::text
