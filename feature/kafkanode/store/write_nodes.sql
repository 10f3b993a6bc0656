-- Update, under lock_nodes.sql: replaces the node IDs.
update waggle.setting set value = $1::text::jsonb where name = 'kafka:nodes'
