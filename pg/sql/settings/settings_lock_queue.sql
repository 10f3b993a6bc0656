-- ConfigureGroup, first: locks queue $1, whose options settings_publish.sql may change.
select q.id from waggle.queue q where q.id = $1 for no key update
