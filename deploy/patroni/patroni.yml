# Patroni for waggle; see docs/operate/postgres.md. All servers use this file, and set these variables:
#
#   PATRONI_NAME, PATRONI_ETCD3_HOSTS, PATRONI_SUPERUSER_PASSWORD, PATRONI_REPLICATION_PASSWORD,
#   PATRONI_RESTAPI_LISTEN, PATRONI_RESTAPI_CONNECT_ADDRESS, PATRONI_RESTAPI_USERNAME, PATRONI_RESTAPI_PASSWORD,
#   PATRONI_POSTGRESQL_LISTEN, PATRONI_POSTGRESQL_CONNECT_ADDRESS, PATRONI_POSTGRESQL_DATA_DIR, PATRONI_POSTGRESQL_BIN_DIR
scope: waggle

bootstrap:
  dcs:
    # A dead primary is replaced after ttl seconds. Patroni requires loop_wait + 2 * retry_timeout <= ttl.
    ttl: 20
    loop_wait: 2
    retry_timeout: 8
    # A crashed PostgreSQL gets this many seconds to recover before a standby replaces it. The default is 300.
    primary_start_timeout: 10
    # While etcd is unavailable, the primary keeps accepting writes if it reaches the REST API of every other server.
    failsafe_mode: true
    # Only a standby that has every acknowledged commit is promoted. Without a standby, the primary continues alone. With three
    # servers, also set synchronous_mode_strict.
    synchronous_mode: true
    postgresql:
      use_pg_rewind: true
      parameters:
        max_connections: 200
        synchronous_commit: "on"
        wal_compression: "on"
  initdb:
    - encoding: UTF8
    - data-checksums

postgresql:
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator}
  parameters:
    unix_socket_directories: .
  # Brokers and standbys can be in other subnets, so any address may log in with a password. Replace the last `all` of each line
  # with your networks, or restrict the port with a firewall.
  pg_hba:
    - host replication replicator all scram-sha-256
    - host all all all scram-sha-256
