-- The library must have been loaded at the server's start.
create extension if not exists pg_stat_statements
