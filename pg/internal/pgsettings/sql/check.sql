-- Check: the inherited settings that cannot be pinned, and whether waggle is installed. Locks nothing.
select e.client, pg_encoding_max_length(pg_char_to_encoding(e.client::name)) = 1,
       e.server, pg_encoding_max_length(pg_char_to_encoding(e.server::name)) = 1,
       exists (select from pg_tables where schemaname = 'waggle' and tablename = 'queue')
from (select pg_client_encoding()::text as client, current_setting('server_encoding') as server) e
