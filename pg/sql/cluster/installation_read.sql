-- EnsureInstallation: the identity of this database, beside where it really is. Takes no row lock.
-- The home of a schema other than the default is "SERVER/SCHEMA", so a copied or renamed schema gets a new identity.
select i.cluster_id, i.mesh_keys, i.id_key, i.system_identifier, i.database_oid,
  concat(s.system_identifier, nullif('/' || 'waggle', '/waggle')), d.oid::bigint, i.former_ids, i.mesh_ring
from waggle.installation i, pg_control_system() s, pg_database d
where d.datname = current_database()
