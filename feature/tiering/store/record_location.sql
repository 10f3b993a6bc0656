-- RecordStore: records $1 unless there is a location, and returns the one in force. Locks the state row.
update waggle.object_state set location = coalesce(nullif(location, ''), $1::text) returning location
