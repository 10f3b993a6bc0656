package doctor

import (
	"waggle/internal/domain/health"
	"waggle/internal/storage/objectstore"
)

// table holds every kind of finding. A name keeps its meaning over versions; texts may change.
var table = []Kind{
	{
		"broker-unreachable", Problem, "A broker listed in `--url` does not respond.",
		"Start the broker and check its log for why it exited, or remove it from --url.",
	},
	{
		"broker-unhealthy", Problem, "A broker responds but cannot serve requests.",
		"Check its database connection first: see the other findings, then its log.",
	},
	{
		"broker-not-asked", Remark, "A live broker could not be queried from this host: its advertised address is unreachable, or a token given for HTTPS would be sent to it in plaintext.",
		"Run this command on the brokers' network, or list every broker in --url.",
	},
	{
		"broker-lost", Warning, "A broker disappeared without a clean shutdown in the last ten minutes and has not returned.",
		health.BrokerLostRemedy,
	},
	{
		"authentication-mixed", Problem,
		"A broker lacks the [authentication](../operate/authentication.md) that others require. It " +
			"may give anyone full access.",
		"Start every broker with the same --api-keys, --jwt-enabled and --jwt-tenant-claim flags.",
	},
	{
		"jwt-claims-unchecked", Warning,
		"A broker uses a [JWKS URL](../operate/authentication.md#jwks) without checking the token's " +
			"issuer or audience.",
		"Set --jwt-issuer and --jwt-audience on every broker.",
	},
	{
		"spool-pending", Warning,
		"A broker has [spooled](../operate/spool.md) messages that consumers cannot see yet, or is " +
			"in push maintenance.",
		health.SpoolPendingRemedy,
	},
	{
		"spool-orphaned", Warning,
		"A broker stopped before its spool was known to be empty, and no broker has adopted the directory.",
		health.SpoolOrphanedRemedy,
	},
	{
		"spool-kept", Problem, "Spool files are damaged, were refused, or belong to another installation.",
		health.SpoolKeptRemedy,
	},
	{"spool-full", Problem, "A recent write to the spool failed.", health.SpoolFullRemedy},
	{
		"connector-stuck", Warning,
		"A [connector](../connectors/README.md) is failing, or an outbox has failed rows or a row older than a minute.",
		health.ConnectorRemedy,
	},
	{
		"connectors-not-reloaded", Warning,
		"A broker has refused to reload its connectors file. It uses the earlier one, and may fail to restart.",
		"Fix the errors that `waggle connector list` shows, and send SIGHUP again.",
	},
	{
		"connectors-differ", Warning,
		"Brokers have different connectors files. Only the leader's outboxes are relayed.",
		"Give all brokers the same file, and send them SIGHUP.",
	},
	{"database-unreachable", Problem, "The database does not respond or rejects the login.", "Start it, or check the URL, user and password."},
	{
		"database-unfit", Problem,
		"The server is too old, a standby or read-only, or the role lacks a [catalog " +
			"privilege](database.md#catalog-privileges).",
		"Point the URL at a primary running PostgreSQL 15 or newer, or run the GRANT in the finding.",
	},
	{
		"cannot-terminate-sessions", Warning,
		"The role cannot release the locks of a [frozen broker](../operate/postgres.md#frozen-brokers).",
		"Apply the grants or settings in the finding.",
	},
	{
		"not-durable", Problem, "`fsync`, `full_page_writes` or `synchronous_commit` is off for the server, database or role.",
		"Enable the setting: acknowledged messages are not durable without it.",
	},
	{
		"autovacuum-off", Warning, "Dead rows are not vacuumed automatically.",
		"Enable autovacuum and track_counts in postgresql.conf, then reload.",
	},
	{
		"encoding-incomplete",
		Warning,
		"The client or server encoding is not UTF8. It rejects some names, or a restored dump would change them.",
		"Move to a UTF8 database with the command that doctor prints. A plain dump and restore can rename queues.",
	},
	{
		"small-shared-buffers", Remark, "The indexes on waggle's tables are larger than `shared_buffers`.",
		"Raise shared_buffers, up to 25% of the host's memory, and restart the server.",
	},
	{
		"missing-rights", Problem, "The role lacks privileges that brokers need.",
		"Grant the privileges, or make the role the schema owner: see Database in docs/operate/cluster.md.",
	},
	{
		"gate-closed", Problem, "The database schema is incompatible with this build.",
		"Run a build that supports the schema version and record format; see `waggle migrate status`.",
	},
	{
		"other-installation", Problem,
		"A broker belongs to another database or [schema](../operate/installations.md), so the " +
			"findings mix two installations.",
		"Give doctor the same --database-url and --schema as that broker.",
	},
	{"tables-differ", Problem, "waggle's tables were altered outside its migrations.", "`waggle migrate check` prints the SQL to repair them."},
	{
		"restore-incomplete", Problem, "A restore is running or has stopped, or the migration history was edited.",
		"Wait for the restore, or repeat it: see Restoring in docs/operate/backup.md.",
	},
	{
		"restore-leftovers", Warning,
		"A restore or rollback has left tables of later migrations, whose rows may name other messages now.",
		"Run `waggle migrate up` and `waggle migrate finalize` with this release, which empty them. " +
			"Earlier releases could use the rows.",
	},
	{
		"restore-mixed", Warning,
		"A restore could not drop a table, so its rows belong to another log. " +
			"Brokers refuse the database, unless an earlier release has already used it.",
		"Drop the views that depend on the table, and repeat the restore: see Restoring in docs/operate/backup.md.",
	},
	{
		"flow-outlived-log", Warning,
		"A flow has outlasted a restore, unless the database's clock was set back. It may take other jobs' results.",
		"Run `waggle flow cancel ID`, and submit the flow again under a new ID.",
	},
	{
		"sequences-behind", Problem, "Rows were copied without their sequences, so new rows would get IDs in use.",
		"Run the printed statement, or start a broker whose role may update the sequences.",
	},
	{
		"schema-held", Remark, "The schema was rolled back and is held at that version.",
		"Run `waggle migrate up` once the older build is no longer needed.",
	},
	{
		"upgrade-not-finalized", Remark, "A migration is pending until the upgrade is finalized. Leaving it pending is harmless.",
		"Run `waggle migrate finalize` once you no longer need to roll back to an older build.",
	},
	{"table-locked", Problem, "A session has locked a waggle table and blocks broker writes.", "Terminate that session."},
	{
		"direct-url-pooled", Problem, "`--direct-url` points to a transaction pooler, which cannot hold the leader lock.",
		"Point --direct-url directly at PostgreSQL on every broker.",
	},
	{
		"database-url-pooled", Remark,
		"`--database-url` points to a transaction pooler. This works, with [one " +
			"limitation](../operate/containers.md#pgbouncer).",
		"No action needed. Brokers pool their own connections, so --database-url can also point directly at PostgreSQL.",
	},
	{"foreign-lock-holder", Problem, "There is no leader because a non-broker session holds the leader lock.", "Terminate that session."},
	{
		"no-leader", Problem, "No broker is running the background jobs.",
		"Run at least one broker without --never-lead and with a --direct-url that bypasses any pooler; see `waggle leader status` and the logs.",
	},
	{"job-failing", Warning, "A job's last run failed.", "Fix the cause given in the error. `waggle leader status` shows when the job failed."},
	{"job-overdue", Warning, "A job missed its schedule although there is a leader.", "Transfer leadership to another broker."},
	{"job-off", Remark, "A job is disabled for the whole cluster.", "Enable it when it no longer needs to be disabled."},
	{
		"split-mesh", Warning, "A broker receives no mesh traffic from a live peer. Delivery to its consumers is delayed by up to one second.",
		"Allow TCP and UDP traffic to --mesh-listen on every broker, and use the same mesh keys on all of them.",
	},
	{
		"unregistered-peer", Warning,
		"A broker has this cluster's ID but does not write to its database, so it gets no work.",
		"If one database is a copy, stop its brokers and run `waggle migrate new-identity` on it. " +
			"Otherwise check that broker's database connection.",
	},
	{
		"wrong-address", Warning, "An advertised address leads to another broker, or fails while others respond.",
		"Set --http-advertise or --kafka-advertise to the broker's outer address.",
	},
	{
		"address-not-reached", Remark, "Advertised addresses do not respond from this host.",
		"If peers or Kafka clients use this network, set --http-advertise or --kafka-advertise.",
	},
	{
		"mesh-off", Remark, "Brokers are running without the mesh. Delivery to their consumers is delayed by up to one second.",
		"Remove --mesh=off.",
	},
	{
		"mixed-versions", Remark, "Brokers are running different versions. This is supported.",
		"Finish the upgrade; `waggle migrate plan` prints the remaining steps.",
	},
	{
		"clock-skew", Warning, "A clock is off by more than 5 s. Tokens expire early or late and log timestamps do not line up. Ordering and leases are not affected.",
		"Synchronize the clocks with NTP or chrony.",
	},
	{
		"clock-step", Warning,
		"The database's clock was recently set by more than 2 s. After a step forward, leases, TTLs and timers " +
			"end early.",
		health.ClockStepRemedy,
	},
	{
		"connections-used-up", Problem, "The database rejects new connections.",
		"Raise max_connections (or the role or database connection limit, if the error names one), " +
			"or close sessions: see Connections in docs/operate/sizing.md.",
	},
	{
		"connections-nearly-used-up", Warning, "At least 90% of the connections are in use.",
		"Check pg_stat_activity for the clients using them; raise max_connections if they are all needed.",
	},
	{
		"too-few-connections", Warning, "Under load, the brokers need more connections than the server allows.",
		"Raise max_connections, cap the brokers with --max-connections, or run fewer brokers.",
	},
	{
		"no-room-for-restart", Remark, "There are enough connections for the current brokers, but not for one more.",
		"Raise max_connections, or stop each broker before starting its replacement.",
	},
	{
		"far-database", Warning, "A database round trip takes more than 5 ms. Each request needs several.",
		"Run the brokers and this command close to the database.",
	},
	{
		"slow-commits", Warning, "The server takes more than 10 ms to write a commit to disk or to its standby.",
		"Move pg_wal to a faster disk, and check that synchronous_standby_names is set as intended.",
	},
	{
		"expected-throughput", Remark, "Throughput estimated from the measured commit latency and the commits and CPU time per message in [the benchmarks](benchmarks.md).",
		"Run `waggle bench push` to measure actual throughput.",
	},
	{
		"old-snapshot", Warning, "A long-running transaction keeps vacuum from removing dead rows, so performance gradually degrades.",
		"Terminate that session.",
	},
	{
		"forgotten-prepared-transaction", Warning, "A prepared transaction was never resolved. It holds back vacuum like an old snapshot.",
		"Commit it or roll it back.",
	},
	{
		"slot-holds-rows", Warning, "A replication slot or a standby query holds back vacuum like an old snapshot.",
		"Start the slot's consumer or drop the slot. For a standby, end the query.",
	},
	{
		"slot-holds-wal", Warning, "An unconsumed replication slot retains WAL beyond `max_wal_size` and will fill the disk.",
		"Start the slot's consumer or drop the slot. `max_slot_wal_keep_size` limits retained WAL.",
	},
	{
		"dead-rows", Warning, "A table has at least 50,000 dead rows, and more dead rows than live ones.",
		"End the transaction or slot that holds back vacuum, then vacuum the table.",
	},
	{
		"costly-updates", Remark, "A frequently updated table (`cursor`, `partition_stat`, `queue_stat`) has no free space in its pages, so most updates are not HOT and write to every index.",
		"The usual cause is an old snapshot. Once it is released, vacuum the table.",
	},
	{
		"queue-without-consumer", Warning,
		"A queue received pushes for 15 minutes, but no message was popped. " +
			"Reads by offset (`fetch`) do not count, and Kafka topics are not checked.",
		"Start its consumers or stop the producers. Retention can delete unwanted messages.",
	},
	{
		"group-behind", Warning, "A message has been [due](dashboard.md#the-state-of-a-group) for longer than `--lag`.",
		health.LagRemedy,
	},
	{
		"open-message-limit", Warning,
		"A group's open messages have reached two thirds of its maxOpen, or that limit has stopped a partition.",
		health.OpenLimitRemedy,
	},
	{
		"object-store-failing", Problem,
		"The [object store](../operate/object-storage.md) fails a put, ranged get, list or delete, " +
			"or is not this database's.",
		"Correct the file of --object-store, or the permissions of its credentials.",
	},
	{
		"object-store-missing", Problem,
		"Queues are tiered, and a live broker has no `--object-store`, or another one.",
		health.StoreMissingRemedy,
	},
	{
		"object-lifecycle-unsafe", Problem,
		"A rule of the bucket expires tiered objects, or moves them to a storage class that needs a restore.",
		objectstore.UnsafeRemedy,
	},
	{
		"object-versions-kept", Warning,
		"The bucket's versioning is enabled or suspended, and no rule expires all old versions below the prefix.",
		objectstore.VersionsRemedy,
	},
	{
		"object-lifecycle-unknown", Remark,
		"The store denies or lacks the requests for its versioning or lifecycle rules.",
		objectstore.UnknownRemedy,
	},
	{
		"object-store-untested", Remark,
		"An object store is in use, and this command was not given it.",
		"Pass the brokers' --object-store to this command.",
	},
	{
		"tiering-behind", Warning,
		"Moving messages to or from the object store fails, or is over 15 minutes behind.",
		health.TieringRemedy,
	},
	{
		"direct-fallback", Warning,
		"A broker writes direct queues to PostgreSQL, because its uploads fail or stall.",
		health.FallbackRemedy,
	},
	{
		"object-deletion-stopped", Warning,
		"Unused objects are kept, usually because another database has written under this cluster ID.",
		health.DeletionRemedy,
	},
	{
		"objects-inherited", Warning,
		"The database was restored or copied, and names objects of an earlier cluster ID.",
		health.InheritedRemedy,
	},
	{
		"queue-full", Problem,
		"A queue has reached its [`maxBytes`](../operate/retention.md), and sends to it fail.",
		health.FullRemedy,
	},
	{
		"queue-nearly-full", Warning,
		"A queue with `whenFull=reject` has reached 80% of its `maxBytes`.",
		health.FullRemedy,
	},
	{
		"queue-only-grows", Warning,
		"A queue without retention or a size limit stores over 100 MiB, and grows by that much per day.",
		health.GrowthRemedy,
	},
	{
		"queue-without-retention", Remark,
		"A queue without retention or a size limit grows by 1 MiB or more per day.",
		health.GrowthRemedy,
	},
	{
		"retention-held-back", Warning,
		"A group has kept messages for over a minute beyond `completedRetentionSeconds`.",
		health.HolderRemedy,
	},
	{
		"retention-waits", Remark,
		"Completed retention waits for a group, such as a default group that one pop created, or for a first group.",
		health.HolderRemedy,
	},
	{
		"kafka-hidden-partitions", Warning,
		"A queue that Kafka clients use has messages outside partitions 0 to `keyPartitions` − 1. " +
			"Only HTTP consumers receive them.",
		"Push with a key or a visible partition, and set `defaultPartition=0` for pushes with neither. " +
			"Raising `keyPartitions` reveals numbered partitions, but is refused while the queue holds keyed " +
			"messages. The others stay hidden, and are reported until retention removes them: consume them over HTTP.",
	},
	{
		"kafka-loopback-address", Warning,
		"Brokers run on several hosts, and one advertises a loopback address to Kafka clients.",
		"Set `--kafka-advertise` to an address at which clients reach that broker.",
	},
	{
		"not-looked-at", Remark, "A check was skipped or could not be completed, so its result is unknown.",
		"Supply the missing flags or privileges.",
	},
}
