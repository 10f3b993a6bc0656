package codes

// table holds every code, in order.
var table = []Code{
	{
		ID: "WG0001", Text: `starting`,
		Meaning: "The broker is starting and does not accept traffic yet (`/health/ready`).",
		Remedy:  `Wait. The log shows what the broker is waiting for.`,
	},
	{
		ID: "WG0002", Text: `draining`,
		Meaning: "The broker is shutting down and draining client connections (`/health/ready`).",
		Remedy:  `No action needed: clients move to the other brokers.`,
	},
	{
		ID: "WG0003", Text: `stopping`,
		Meaning: `The broker is stopping because one of its components failed.`,
		Remedy:  `The log entry contains the cause. Restart the broker; if the failure recurs, the cause is outside the broker.`,
	},
	{
		ID: "WG0004", Text: `a component did not stop cleanly`,
		Meaning: `A component timed out during shutdown.`,
		Remedy:  `No data is lost: the database rolls back uncommitted transactions.`,
	},
	{
		ID: "WG0005", Text: `leader election did not stop in time`,
		Meaning: `The leader election component timed out during shutdown.`,
		Remedy:  `No action needed: its session closes when the process exits.`,
	},
	{
		ID: "WG0006", Text: `unknown variable`,
		Meaning: "A `WAGGLE_` environment variable is set that this build does not recognize.",
		Remedy:  "Correct the variable name. `waggle serve --check` rejects unknown variables.",
	},
	{
		ID: "WG0007", Text: `waiting for the database`,
		Meaning: `At startup, the database is unreachable or rejects the connection.`,
		Remedy:  "The log entry contains the cause. The broker exits after `--start-patience`, unless it is spooling.",
		Look:    `waggle serve --check`,
	},
	{
		ID: "WG0008", Text: `this database is a copy of another one, and has been given a new cluster ID`,
		Meaning: `The database was restored or copied from another cluster's database and was assigned a new cluster ID.`,
		Remedy:  `No action needed if the copy was intended: the two clusters do not communicate.`,
		Look:    `select cluster_id, former_ids, system_identifier, database_oid from waggle.installation`,
	},
	{
		ID: "WG0022", Text: `the database is older than this build needs`,
		Meaning: "Required schema migrations have not been applied (`/health/ready`, exit code 3).",
		Remedy:  "Start one broker with `--apply-schema` (the default). After a rollback, run `waggle migrate up`.",
		Look:    `waggle migrate status`,
	},
	{
		ID: "WG0023", Text: `the database is newer than this build understands`,
		Meaning: "The schema was finalized for a newer build (`/health/ready`, exit code 3).",
		Remedy:  `Run a newer build.`,
		Look:    `waggle migrate status`,
	},
	{
		ID: "WG0024", Text: `a migration is blocked by a lock; retrying`,
		Meaning: `Another session holds a lock on a table that a migration changes.`,
		Remedy:  `Wait. If this lasts for minutes, end long-running transactions on waggle's tables.`,
		Look:    `select pid, usename, application_name, clock_timestamp() - xact_start as open_for, left(query, 200) as query from pg_stat_activity where xact_start is not null order by xact_start`,
	},
	{
		ID: "WG0025", Text: `could not release the migration lock; closing its connection`,
		Meaning: `The migration lock could not be released explicitly.`,
		Remedy:  `No action needed: the lock was released when its session closed.`,
	},
	{
		ID: "WG0027", Text: `the schema change is waiting for write transactions; retrying`,
		Meaning: "`waggle migrate finalize` or `down` is waiting for write transactions to finish.",
		Remedy:  `No action needed if the wait ends. Otherwise, check the blocking sessions listed in the log entry.`,
		Look:    `select a.pid, a.usename, a.application_name, clock_timestamp() - a.xact_start as open_for, left(a.query, 200) as query from pg_locks l join pg_stat_activity a on a.pid = l.pid where l.relation = 'waggle.gate'::regclass and l.granted`,
	},
	{
		ID: "WG0028", Text: `is blocked by live brokers`,
		Meaning: "A broker runs whose release is too old to share a cluster with this build (exit code 3).",
		Remedy:  "Stop the brokers that the error names, or first upgrade them to the release that it names.",
		Look:    `waggle migrate plan`,
	},
	{
		ID:      "WG0031",
		Text:    `cannot push to an encrypted queue without a key: set --encryption-key or --encryption-keys-file`,
		Meaning: "A queue has `encryptionEnabled` set, but this broker has no encryption key. The pushed messages are not stored.",
		Remedy:  `Configure the key on every broker; see [encryption](../operate/encryption.md).`,
		Look:    `select tenant, name from waggle.queue where options @> '{"encryptionEnabled": true}'`,
	},
	{
		ID: "WG0032", Text: `by route`,
		Meaning: `Stored data is encrypted with a key that this broker does not have. The data is not delivered.`,
		Remedy:  "Add the key named in the message to `--encryption-keys-file` on every broker.",
	},
	{
		ID: "WG0033", Text: `by route`,
		Meaning: `Stored data cannot be decrypted with the key it references: it was modified or moved.`,
		Remedy: "Check that the key ID still names the same key, and find out what else writes to the database. " +
			"`waggle seek QUEUE --group GROUP --partition PARTITION --to 2031-04-05T06:07:08Z` skips the messages " +
			"before a time. Cancel such timers, and put such schedules again.",
	},
	{
		ID: "WG0034", Text: `dead letters are listed without payloads, which cannot be decrypted`,
		Meaning: `Dead letters are encrypted with a key that this broker does not have.`,
		Remedy:  "Add the missing key to `--encryption-keys-file` on every broker (see WG0032).",
	},
	{
		ID: "WG0035", Text: `push failed: could not encrypt its messages`,
		Meaning: `Messages pushed to an encrypted queue could not be encrypted.`,
		Remedy:  "The log entry contains the cause. The items were returned with status `failed`.",
	},
	{
		ID: "WG0040", Text: `anyone who reaches this address would have full access`,
		Meaning: "The broker has no authentication, and a listener is beyond loopback. It does not start.",
		Remedy: "Set `--api-keys` or `--jwt-enabled`, listen on loopback as with `--listen 127.0.0.1:6632`, " +
			"or set [`--allow-anonymous`](access.md#opt-outs).",
	},
	{
		ID: "WG0041", Text: `authentication is off: every client has full access; --jwt-enabled turns it on`,
		Meaning: "The broker runs with `--allow-anonymous` or `--strict-queen`, and other hosts can reach it.",
		Remedy: "Set `--api-keys` or `--jwt-enabled`, or restrict access to a proxy or trusted hosts; " +
			"see [authentication](../operate/authentication.md).",
	},
	{
		ID: "WG0042", Text: `authentication is misconfigured`,
		Meaning: `Authentication is enabled, but no token can be verified with the current configuration.`,
		Remedy:  `Fix the missing or invalid key named in the log entry.`,
	},
	{
		ID: "WG0043", Text: `could not fetch the keys for tokens; the previous ones stay in use`,
		Meaning: `The JWK set could not be fetched. The cached keys remain in use.`,
		Remedy:  "Check the server at `--jwt-jwks-url`.",
	},
	{
		ID: "WG0044", Text: `some keys for tokens cannot be used`,
		Meaning: `The JWK set contains malformed or unsupported keys. The log entry gives the key id and cause for the first ten.`,
		Remedy:  `No action needed unless tokens are signed with those keys.`,
	},
	{
		ID: "WG0045", Text: `keys for tokens have not been fetched yet`,
		Meaning: "The broker cannot verify tokens, and accepts no traffic, until it has fetched the JWK set once (`/health/ready`).",
		Remedy:  "Check the server at `--jwt-jwks-url`. The log shows why the fetch fails (WG0043).",
	},
	{
		ID: "WG0046", Text: `could not reload the certificate; the previous one stays in use`,
		Meaning: "The `--tls-cert` or `--tls-key` file changed, and the files are unreadable or do not match. The previous certificate remains in use.",
		Remedy:  `No action needed if the second file is about to be updated. Otherwise, replace both before the current certificate expires.`,
	},
	{
		ID: "WG0047", Text: `tokens issued for other applications may be accepted; set --jwt-issuer and --jwt-audience`,
		Meaning: `Keys come from a JWKS URL, but the issuer or audience is not checked. Providers sign many applications' tokens with the same keys.`,
		Remedy: "Set both `--jwt-issuer` and `--jwt-audience`; see " +
			"[authentication](../operate/authentication.md#jwks).",
	},
	{
		ID: "WG0048", Text: `API keys have not been loaded yet`,
		Meaning: "The broker started during a database outage, and responds to API keys with 503 (`/health/ready`).",
		Remedy:  "Restore the database. Until then, keep the other brokers running: they still know the keys.",
	},
	{
		ID: "WG0049", Text: `API keys cannot be read; the last ones stay valid`,
		Meaning: "The poll for changed keys failed. New keys and revocations do not apply here until it succeeds.",
		Remedy:  "Restore this broker's access to the database. The log entry contains the cause.",
	},
	{
		ID: "WG0050", Text: `the cluster has API keys, but this broker runs without --api-keys`,
		Meaning: "Without `--jwt-enabled`, this broker gives every client full access. With it, it refuses the keys.",
		Remedy:  "Add `--api-keys` to its command line, or revoke the keys if you no longer use them.",
	},
	{
		ID: "WG0051", Text: `API keys went back to an earlier state; revoked keys may be valid again`,
		Meaning: "A restore or failover has undone the changes to keys after the time in the log entry.",
		Remedy:  "Check `waggle api-key list`, and repeat the lost revocations, rotations and creations.",
	},
	{
		ID: "WG0052", Text: `the cluster uses API keys, but this broker would serve requests without one`,
		Meaning: "A broker without authentication does not start on a database that has keys. " +
			"During an outage, it goes by the last start with its spool directory.",
		Remedy: "Add `--api-keys`, revoke the keys, or set [`--allow-anonymous`](access.md#opt-outs).",
	},
	{
		ID: "WG0053", Text: `waggle.… could not be locked within …`,
		Meaning: `A migration statement timed out waiting for a lock. The broker did not start; changes already applied are kept.`,
		Remedy:  "The error lists the file, the statement and the blocking sessions. Terminate those sessions (`pg_terminate_backend`) and restart the broker.",
		Look:    `select pid, usename, application_name, clock_timestamp() - xact_start as open_for, left(query, 200) as query from pg_stat_activity where xact_start is not null order by xact_start`,
	},
	{
		ID: "WG0054", Text: `the waggle tables differ from the schema this build requires`,
		Meaning: `Columns, types, defaults, nullability or keys differ from what the migrations created. The broker refuses to run (exit code 3).`,
		Remedy:  "`waggle migrate check` prints a script that repairs all differences. Review it, then run it as the table owner.",
		Look:    `waggle migrate check`,
	},
	{
		ID: "WG0055", Text: `schema waggle belongs to another application`,
		Meaning: "A schema named `waggle` exists but was created by another application. It is left unchanged (exit code 3).",
		Remedy:  `Use another database, or rename that schema.`,
		Look:    `select relname, relkind, relowner::regrole from pg_class where relnamespace = to_regnamespace('waggle')`,
	},
	{
		ID: "WG0056", Text: `the schema is partially applied`,
		Meaning: `The migration history is missing, has gaps, lacks its key, or lists migrations whose ` +
			`tables are missing. The schema is left unchanged (exit code 3).`,
		Remedy: `A restore is running or has stopped, or the history was edited. ` +
			`Wait for the restore, or restore the whole database.`,
		Look: `select scope, version, name, applied_at, build from waggle.schema_step order by 1, 2`,
	},
	{
		ID: "WG0057", Text: `an index is missing or differs from its definition`,
		Meaning: `An index is missing or has a different definition. The broker works, but more slowly.`,
		Remedy:  "Run the repair statements in the log entry. `waggle migrate check` prints all of them.",
		Look:    `waggle migrate check`,
	},
	{
		ID: "WG0060", Text: `an index is missing and this role may not build it`,
		Meaning: `The broker cannot create an index because another role owns the tables. It works without the index, but more slowly.`,
		Remedy:  `Run the statement in the log entry as the table owner.`,
		Look:    `select indexrelid::regclass as index, indisvalid from pg_index where indrelid = 'waggle.dead_letter'::regclass`,
	},
	{
		ID: "WG0061", Text: `sequences were behind the IDs in use and have been advanced`,
		Meaning: `The rows were copied without their sequences, as by logical replication. New IDs skip a few million.`,
		Remedy:  `No action needed. Advance the sequences of your own outbox and inbox tables if they were moved too.`,
		Look:    `select sequencename, last_value from pg_sequences where schemaname = 'waggle'`,
	},
	{
		ID: "WG0062", Text: `sequences not checked: this role may not read them`,
		Meaning: `The broker cannot tell whether a move has left the sequences behind, which can lose messages.`,
		Remedy:  "As the owner, run `grant usage on all sequences in schema waggle to ROLE`.",
		Look:    `waggle doctor`,
	},
	{
		ID: "WG0070", Text: `segment: format not known to this build`,
		Meaning: `A stored segment uses a record format or format feature that this build does not support. Its messages are not delivered.`,
		Remedy:  `Run the build that wrote the segment. The schema version check rejects incompatible builds unless the tables were modified manually.`,
		Look:    `select tenant, name, write_format, read_floor from waggle.queue where read_floor > 1`,
	},
	{
		ID: "WG0081", Text: `traces are off: a setting is not supported`,
		Meaning: `An OpenTelemetry variable selects an unsupported exporter or protocol, or the endpoint is malformed.`,
		Remedy:  "Set `OTEL_TRACES_EXPORTER=otlp`, and use `http/protobuf` or `grpc` as the protocol.",
	},
	{
		ID: "WG0082", Text: `trace export reports a problem`,
		Meaning: `An OpenTelemetry variable is invalid and its default is used, or the collector rejects some spans. The log entry says which. Logged at most five times per hour.`,
		Remedy:  `Correct the value and restart the broker, or check the collector. Messages are not affected.`,
	},
	{
		ID: "WG0083", Text: `traces cannot be exported; they are lost until that works again`,
		Meaning: "The collector is not accepting traces. Logged once per outage; `traces are exported again` marks the recovery.",
		Remedy:  "Check the collector and `OTEL_EXPORTER_OTLP_ENDPOINT`. Messages are not affected.",
	},
	{
		ID: "WG0084", Text: `unsupported trace exporters are ignored`,
		Meaning: "`OTEL_TRACES_EXPORTER` lists other exporters besides `otlp`. Traces are exported with OTLP only.",
		Remedy:  `No action needed. Remove the other exporters to silence the warning.`,
	},
	{
		ID: "WG0085", Text: `log lines were dropped`,
		Meaning: `The log's reader had stalled or gone. The field lines counts those missing before this one.`,
		Remedy:  "Check the log collector, or whatever else reads the broker's standard error.",
	},
	{
		ID: "WG0090", Text: `brokers of this cluster have different connectors`,
		Meaning: "A live broker with the same database and schema has other connectors. Outboxes run only on the " +
			"leader, so one that the leader lacks is not relayed. Logged once per peer.",
		Remedy: "Give all brokers of the cluster the same connectors file. If the brokers belong to separate " +
			"services, give each service its own `--schema`. No action needed while a new file is rolled out.",
		Look: `select b.name, s.value as connectors from waggle.broker b ` +
			`join waggle.setting s on s.name = 'connectors:' || b.start_id where b.left_at is null order by 1`,
	},
	{
		ID: "WG0101", Text: `registry row was gone, registering again`,
		Meaning: `Another broker or an operator deleted this broker's registry row.`,
		Remedy:  `No action needed for a single occurrence. If it recurs, find out what deletes the rows.`,
		Look:    `select name, start_id, version, seen_at, left_at from waggle.broker order by seen_at desc`,
	},
	{
		ID: "WG0102", Text: `registry heartbeat failed`,
		Meaning: `The broker could not write its heartbeat to the database.`,
		Remedy:  `Check the database. After 30 s without a heartbeat, peers consider the broker dead.`,
		Look:    `select name, clock_timestamp() - seen_at as not_seen_for from waggle.broker where left_at is null order by seen_at`,
	},
	{
		ID: "WG0103", Text: `could not read the cluster's state; showing the last known one`,
		Meaning: "The leader, live brokers or job status could not be read from the database. `/api/v1/cluster` and `/api/v1/cluster/leader` may return stale data.",
		Remedy:  `Check the database.`,
		Look:    `select epoch, name, pid, since from waggle.leader`,
	},
	{
		ID: "WG0104", Text: `could not store the last minute's statistics; retrying with the next`,
		Meaning: `The last minute's statistics could not be stored. The write is retried with the next minute's.`,
		Remedy:  `Check the database. No statistics are lost as long as the broker keeps running.`,
	},
	{
		ID: "WG0105", Text: `could not read the metrics of queues; showing the previous values`,
		Meaning: "Queue metrics for `/metrics/prometheus` could not be read. The previous values are served.",
		Remedy:  `Check the database.`,
	},
	{
		ID: "WG0106", Text: `the database now belongs to another cluster`,
		Meaning: "The database holds another cluster's dump, or is a copy on which another broker has started a new " +
			"cluster. The broker refuses it and exits (exit code 5).",
		Remedy: "Restart the broker unless a supervisor does so. It then joins the new cluster. " +
			"Check `waggle spool status` for kept files.",
		Look: `select cluster_id, former_ids, system_identifier, database_oid from waggle.installation`,
	},
	{
		ID: "WG0107", Text: `forwarded request refused`,
		Meaning: "It was for another broker, or its sender uses another database. Logged at most once in 10 s.",
		Remedy:  "After an address was reused, this ends by itself. Otherwise run `waggle doctor` on the sender.",
	},
	{
		ID: "WG0109", Text: `could not store the activity of consumer groups`,
		Meaning: `The charts of consumer groups lack some of this broker's figures. Messages are not affected.`,
		Remedy:  `See the logged error. After a database error, the counts are written with the next ones.`,
	},
	{
		ID: "WG0110", Text: `broker cannot write to the database`,
		Meaning: "Writes keep failing, so `/health` and `/health/ready` return 503. `reason` gives the cause.",
		Remedy:  "Fix the database error in the log entry, or run `waggle doctor`. The broker becomes ready again without a restart.",
	},
	{
		ID: "WG0120", Text: `the database allows too few connections for all brokers`,
		Meaning: "The brokers need more than four fifths of the connections. This broker takes five anyway, so other " +
			"clients may be refused and requests may fail.",
		Remedy: "Raise the connection limit of the server, database or role to `required`, run fewer brokers, or use " +
			"a pooler.",
	},
	{
		ID: "WG0121", Text: `connection share not updated`,
		Meaning: `The connection limits or the registry could not be read. The broker keeps its last share, if any.`,
		Remedy:  `See the logged error. The broker tries again every second.`,
	},
	{
		ID: "WG0122", Text: `peers may not reach the advertised HTTP address; set --http-advertise`,
		Meaning: "`--mesh-advertise` names a mapped port, so the HTTP port may be mapped too. Ephemeral queues need " +
			"a reachable, distinct HTTP address for each broker.",
		Remedy: "Set `--http-advertise`, and check it with `waggle doctor`.",
	},
	{
		ID: "WG0201", Text: `this broker does not campaign for leadership`,
		Meaning: `The leader connection goes through a pooler, or its session settings do not persist.`,
		Remedy:  "Point `--direct-url` directly at PostgreSQL.",
	},
	{
		ID: "WG0202", Text: `leader session ended unexpectedly`,
		Meaning: `The leader's database connection was lost.`,
		Remedy:  `No action needed: the lock is released with the session, and a new election follows.`,
	},
	{
		ID: "WG0203", Text: `leader lock is held by a session that does not lead`,
		Meaning: `A session holds the leader lock but has not registered as the leader.`,
		Remedy:  "If this persists, terminate the session named in the log entry with `pg_terminate_backend`.",
		Look:    `waggle leader status`,
	},
	{
		ID: "WG0204", Text: `leadership lost`,
		Meaning: `This broker is no longer the leader. Its background jobs were cancelled.`,
		Remedy:  `No action needed for a single occurrence. If it happens often, check database latency.`,
		Look:    `waggle leader status`,
	},
	{
		ID: "WG0205", Text: `job failed`,
		Meaning: `A background job failed and will be retried.`,
		Remedy:  `The log entry contains the job name and the error.`,
		Look:    `select name, last_start, last_success, last_failure, last_error from waggle.job where last_error is not null`,
	},
	{
		ID: "WG0206", Text: `retention skips a queue whose options this build does not support`,
		Meaning: `A newer build set retention options that this build does not support, so no messages are deleted from the queue.`,
		Remedy:  `Upgrade the brokers.`,
		Look:    `select tenant, name, options from waggle.queue order by name`,
	},
	{
		ID: "WG0207", Text: `could not check the session of a dead leader`,
		Meaning: `A broker is silent on the mesh, and the query that checks whether it is the leader failed.`,
		Remedy:  `No action needed: the check is retried at least every second.`,
	},
	{
		ID: "WG0208", Text: `session of a dead leader ended`,
		Meaning: `The leader was silent on both the mesh and the database, so its session was terminated to allow a new election.`,
		Remedy:  `Find out why that broker hung or disappeared.`,
	},
	{
		ID: "WG0209", Text: `could not check the sessions of dead brokers`,
		Meaning: `A broker is silent on the mesh, and the query that checks whether it still holds locks failed.`,
		Remedy:  `No action needed: the check is retried at least every second.`,
	},
	{
		ID: "WG0210", Text: `session of a dead broker ended`,
		Meaning: `A broker hung or disappeared during a transaction. It was silent on both the mesh and the database, so its session was terminated to release its locks.`,
		Remedy:  `Find out why that broker hung or disappeared.`,
	},
	{
		ID: "WG0211", Text: `cannot campaign for leadership`,
		Meaning: `This broker has been unable to request the leader lock for some time. If no other broker can, cleanup jobs do not run.`,
		Remedy:  "The log entry contains the error. Check that `--direct-url` (or `--database-url`, if it is unset) points to a reachable server.",
	},

	{
		ID: "WG0212", Text: `session of a frozen broker ended`,
		Meaning: "A broker that held locks was silent for over a second, on the mesh and on all its database " +
			"sessions. Its open transactions were rolled back, so that other brokers can go on.",
		Remedy: "Find out why that broker paused: look for CPU throttling, swapping or a paused virtual machine. " +
			"No data is lost.",
	},
	{
		ID: "WG0301", Text: `mesh did not stop in time`,
		Meaning: `The gossip protocol timed out during shutdown.`,
		Remedy:  `No action needed: peers will mark the broker as dead.`,
	},
	{
		ID: "WG0302", Text: `could not reload the mesh keys`,
		Meaning: `The mesh keys could not be reloaded from the database.`,
		Remedy:  `Check the database. The previous keys remain in use.`,
		Look:    `waggle mesh keys`,
	},
	{
		ID: "WG0303", Text: `mesh cannot read the broker registry`,
		Meaning: `The broker list could not be read.`,
		Remedy:  `Check the database. Known mesh members are kept.`,
		Look:    `select name, mesh, seen_at from waggle.broker where left_at is null order by name`,
	},
	{
		ID: "WG0311", Text: `THE MESH IS NOT ENCRYPTED: anyone who can reach its port can read and forge its messages`,
		Meaning: "`--mesh-encryption=off` is set.",
		Remedy:  `Remove the flag unless the network is trusted; see [mesh keys](../operate/mesh-keys.md).`,
	},
	{
		ID: "WG0312", Text: `mesh key rotation waits for brokers`,
		Meaning: `A broker has not confirmed the latest key rotation phase for 30 s.`,
		Remedy:  "The log entry and `waggle mesh keys` list the brokers and reasons. Stop or upgrade those brokers; the rotation then resumes automatically.",
		Look:    `waggle mesh keys`,
	},
	{
		ID: "WG0401", Text: `push refused: the write buffer is full`,
		Meaning: `The data waiting to be written to the database exceeds the broker's buffer limit.`,
		Remedy:  "Check database performance, or add brokers. The items were returned with status `failed`.",
		Look:    `select count(*) as sessions, wait_event_type, wait_event from pg_stat_activity where datname = current_database() group by 2, 3 order by 1 desc`,
	},
	{
		ID: "WG0402", Text: `push failed: could not find or create its queues`,
		Meaning: `The queues for a push could not be read or created.`,
		Remedy:  "Check the database. The items were returned with status `failed`.",
	},
	{
		ID: "WG0403", Text: `push failed: could not find or create its partitions`,
		Meaning: `The partitions for a push could not be read or created.`,
		Remedy:  "Check the database. The items were returned with status `failed`.",
	},
	{
		ID: "WG0404", Text: `push failed in part: a limit of the tenant is reached`,
		Meaning: `The tenant has reached its queue, partition or consumer group limit.`,
		Remedy: "Delete unused queues or groups, or raise `--max-queues`, `--max-partitions` or `--max-groups`. " +
			"A purge frees no partition. Then retry kept spool files, failed outbox rows and dead timers; " +
			"`waggle doctor` and `waggle timer list` show them.",
		Look: `select tenant, count(*) as queues from waggle.queue group by 1 order by 2 desc limit 20`,
	},
	{
		ID: "WG0405", Text: `push failed in part: queues or partitions could not be created`,
		Meaning: `Queues or partitions were repeatedly deleted while a push was creating them.`,
		Remedy:  `Find the client that deletes the queue while producers push to it.`,
	},
	{
		ID: "WG0406", Text: `push failed: a name cannot be stored`,
		Meaning: `A queue or partition name is too long or is not valid text.`,
		Remedy:  "Fix the producer. The items were returned with status `failed`.",
	},
	{
		ID: "WG0407", Text: `database history changed, caches emptied`,
		Meaning: `The database failed over, restarted or was restored.`,
		Remedy:  `No action needed: the broker clears its caches and reloads from the database.`,
	},
	{
		ID: "WG0408", Text: `could not move a cursor past skipped records`,
		Meaning: `A pop claimed messages that were filtered or removed, and could not record that. The pop failed.`,
		Remedy:  `No action needed: the next pop skips them.`,
	},
	{
		ID: "WG0409", Text: `could not release an unused lease; it will expire`,
		Meaning: `A client disconnected during a pop and its lease could not be released.`,
		Remedy:  `No action needed: the lease will expire.`,
	},
	{
		ID: "WG0410", Text: `queue options unreadable, defaults used`,
		Meaning: `A stored option of a queue cannot be parsed, so its default applies.`,
		Remedy:  "Set the option that the log entry names, as in `waggle queue configure QUEUE retryLimit=3`.",
	},
	{
		ID: "WG0411", Text: `stored a message whose offset or partition is too large for a message ID`,
		Meaning: `An offset or partition number is too large to encode in a message ID.`,
		Remedy:  `Report this as a bug. The message is stored and will be delivered.`,
	},
	{
		ID: "WG0412", Text: `push failed: could not check the queue of its duplicates`,
		Meaning: `A push contained only duplicates for a partition, and the query that confirms the queue is unchanged failed.`,
		Remedy:  "Check the database. The items were returned with status `failed`.",
	},
	{
		ID: "WG0413", Text: `push failed: its queue keeps changing`,
		Meaning: `The queue was repeatedly deleted or reconfigured during the push.`,
		Remedy:  "Find the client that keeps changing the queue. The items were returned with status `failed`.",
	},
	{
		ID: "WG0414", Text: `push failed: could not reload its queue`,
		Meaning: `The queue could not be reloaded after it changed.`,
		Remedy:  "Check the database. The items were returned with status `failed`.",
	},
	{
		ID: "WG0415", Text: `could not poll the database for messages; long polls keep waiting`,
		Meaning: `The database poll for messages that no notification announced failed. Long polls keep waiting.`,
		Remedy:  `Check the database.`,
		Look:    `select pid, state, wait_event_type, wait_event, left(query, 200) as query from pg_stat_activity where datname = current_database()`,
	},
	{
		ID: "WG0416", Text: `push failed after conflicts`,
		Meaning: `The push hit too many lock conflicts.`,
		Remedy:  "Check for long-running transactions on waggle's tables. The items were returned with status `failed`.",
		Look:    `select l.mode, l.granted, a.pid, a.application_name, clock_timestamp() - a.xact_start as open_for from pg_locks l join pg_stat_activity a on a.pid = l.pid where l.relation = 'waggle.partition'::regclass`,
	},
	{
		ID: "WG0417", Text: `ack flush failed`,
		Meaning: `Acknowledgements were not stored.`,
		Remedy:  `Check the database. The messages are redelivered when their lease expires.`,
	},
	{
		ID: "WG0418", Text: `could not find the partitions that have messages for a group`,
		Meaning: `The partitions with pending messages for a consumer group could not be read.`,
		Remedy:  `Check the database. The broker retries automatically.`,
	},
	{
		ID: "WG0419", Text: `could not create a group's cursors; retrying`,
		Meaning: `Cursors for new partitions could not be created.`,
		Remedy:  `Check the database.`,
	},
	{
		ID: "WG0420", Text: `ack failed: could not read its partitions`,
		Meaning: `The partitions named in acknowledgements could not be read.`,
		Remedy:  `Check the database. The messages are redelivered when their lease expires.`,
	},
	{
		ID: "WG0421", Text: `ack failed`,
		Meaning: `Acknowledgements were not stored.`,
		Remedy:  `Check the database. The messages are redelivered when their lease expires.`,
	},
	{
		ID: "WG0422", Text: `push failed: could not check for duplicates`,
		Meaning: `The deduplication lookup for a push failed.`,
		Remedy:  "Check the database. The items were returned with status `failed`.",
	},
	{
		ID: "WG0423", Text: `flush failed`,
		Meaning: `A flush (a group commit of pushes, pops and acks) was rolled back.`,
		Remedy:  `Check the database. The operations in the flush were reported as failed or are retried.`,
	},
	{
		ID: "WG0424", Text: `could not release the leases of an unconfirmed commit; they will expire`,
		Meaning: `A connection was lost during a commit, and the leases in that commit could not be released.`,
		Remedy:  `No action needed: the leases will expire.`,
	},
	{
		ID: "WG0425", Text: `push-and-ack transaction failed`,
		Meaning: `A bundle (an atomic push-and-ack transaction, stream cycle or replay) was rolled back.`,
		Remedy:  `The log entry contains the cause, usually a database error. If the outcome is unknown, the response says so.`,
	},
	{
		ID: "WG0426", Text: `could not confirm the acks of an autoAck pop`,
		Meaning: "An `autoAck` pop read messages under a lease, but the database did not confirm their acks.",
		Remedy:  `No action needed. The messages are redelivered, or lost if the acks were committed after all.`,
	},
	{
		ID: "WG0440", Text: `database unavailable, spooling pushes`,
		Meaning: "Pushes are written to the spool and return `buffered`. Consumers receive them after replay.",
		Remedy:  "Restore the database; replay starts by itself. Keep the spool directory until it has finished.",
	},
	{
		ID: "WG0441", Text: `cannot write to the spool`,
		Meaning: "The spool has reached its size limit, or its directory cannot be written or scanned. Pushes that need it fail.",
		Remedy:  "Raise `--spool-bytes`, free disk space, or fix the error in the log entry.",
	},
	{
		ID: "WG0442", Text: `spool replay failed and will be retried`,
		Meaning: "Spooled messages could not be stored. They stay on disk, and later pushes to their queues are spooled behind them.",
		Remedy:  "If it repeats, fix the database error in the log entry.",
	},
	{
		ID: "WG0443", Text: `spool file kept`,
		Meaning: "A spool file is damaged, belongs to another installation, or holds messages that were refused.",
		Remedy:  "Run `waggle spool status`, fix the cause, then run `waggle spool replay`.",
	},
	{
		ID:   "WG0444",
		Text: `the installation uses encryption and this broker has no key, it will not spool in an outage`,
		Meaning: "Another broker has an encryption key, or a queue has `encryptionEnabled`. " +
			"In an outage, this broker cannot know which messages need encryption, so its pushes fail.",
		Remedy: "Configure the key on every broker; see [the spool](database.md#spooling-without-a-key).",
	},
	{
		ID: "WG0501", Text: `renew failed`,
		Meaning: `A lease could not be extended.`,
		Remedy:  `Check the database.`,
	},
	{
		ID: "WG0502", Text: `database health check failed`,
		Meaning: "The `/health` check found that the broker cannot write to the database.",
		Remedy:  `Check the database.`,
	},
	{
		ID: "WG0503", Text: `some metrics are missing`,
		Meaning: `A metrics collector failed, so its metric families are missing from the response.`,
		Remedy:  `The log entry contains the collector's error.`,
	},
	{
		ID: "WG0504", Text: `metric cannot be written`,
		Meaning: `A metric could not be encoded in the Prometheus text format.`,
		Remedy:  `Report this as a bug.`,
	},
	{
		ID: "WG0505", Text: `could not read the pop maintenance setting`,
		Meaning: `The pop maintenance setting could not be read. The last known value is returned.`,
		Remedy:  `Check the database.`,
	},
	{
		ID: "WG0506", Text: `request panicked`,
		Meaning: `A bug caused a panic. The request failed with status 500.`,
		Remedy:  `Report this as a bug and include the stack trace from the log entry.`,
	},
	{
		ID: "WG0507", Text: `configure failed`,
		Meaning: `A queue could not be configured.`,
		Remedy:  `The log entry contains the cause.`,
	},
	{
		ID: "WG0508", Text: `by route`,
		Meaning: `A data plane or read API request failed with status 500.`,
		Remedy:  `The log entry contains the route and the cause, usually a database error.`,
	},
	{
		ID: "WG0509", Text: `a message cannot be decoded`,
		Meaning: `A stored message cannot be decoded or decrypted.`,
		Remedy:  `Check whether a newer build wrote the message or an encryption key is missing (WG0032).`,
	},
	{
		ID: "WG0510", Text: `trace failed`,
		Meaning: `A trace could not be stored.`,
		Remedy:  `Check the database.`,
	},
	{
		ID: "WG0511", Text: `replay failed`,
		Meaning: `A dead letter could not be replayed.`,
		Remedy:  `The log entry contains the cause. The dead letter is kept.`,
	},
	{
		ID: "WG0520", Text: `request has an unrecognized name or value`,
		Meaning: "A request had a part without effect, and was refused or warned of. Logged once a minute per route.",
		Remedy:  "Correct the client as `warning` says. It gets the cause in the error or in `Waggle-Warning`.",
	},
	{
		ID: "WG0542", Text: `audit entry delayed`,
		Meaning: "A change was made and logged, but its entry could not be stored yet. The broker keeps trying.",
		Remedy:  "Check the database, and keep the broker running until it is back.",
	},
	{
		ID: "WG0543", Text: `audit entry not stored`,
		Meaning: "A change was made, but its entry is missing from `waggle audit` or incomplete there. " +
			"The database was unavailable until the process stopped, or 256 entries were already waiting.",
		Remedy: "Keep this log line, which holds the whole entry, and check the database.",
	},
	{
		ID: "WG0601", Text: `could not measure consumer lag`,
		Meaning: `Consumer lag could not be measured. Metrics show the previous measurement.`,
		Remedy:  `Check the database.`,
	},
	{
		ID: "WG0701", Text: `postgres failed to start and has not exited`,
		Meaning: "The PostgreSQL server managed by `waggle dev` failed to start and does not exit.",
		Remedy:  `Kill the process manually. The log entry contains its PID.`,
	},
	{
		ID: "WG0702", Text: `postgres has not stopped; sending a stronger signal`,
		Meaning: "The PostgreSQL server managed by `waggle dev` did not shut down in time.",
		Remedy:  `No action needed: the server is signalled to abort its sessions.`,
	},
	{
		ID: "WG0801", Text: `background work failed and will be retried`,
		Meaning: "The loop named in `work` cannot use the database. Its messages are delayed, not lost. Logged once per outage.",
		Remedy:  "Fix the error in the log entry.",
	},
	{
		ID: "WG0802", Text: `timers could not be fired`,
		Meaning: "The timers are retried. Five permanent failures, except a missing key, leave them stored as dead.",
		Remedy: "Fix the error, then run `waggle timer list QUEUE --dead`, " +
			"and `waggle timer retry QUEUE KEY` for each.",
	},
	{
		ID: "WG0803", Text: `schedule paused`,
		Meaning: "The leader cannot parse a stored schedule, usually because it does not know the time zone.",
		Remedy:  "Run the same release on all brokers, then run `waggle schedule resume NAME`.",
	},
	{
		ID: "WG0804", Text: `database clock stepped`,
		Meaning: "The database server's clock was set by more than 2 s. After a step back, the leader ends waits " +
			"on time. After a step forward, they end early, and deletions by age are held for up to an hour.",
		Remedy: "Check the server's time, and let NTP or chrony slew the clock. See docs/operate/clock.md.",
	},
	{
		ID: "WG0806", Text: `queue is full`,
		Meaning: "The queue has reached its `maxBytes`. Sends fail, and the outbox, timers and sources wait.",
		Remedy:  "Run `waggle queue describe QUEUE` to see what holds retention back, or raise the limit.",
	},
	{
		ID: "WG0807", Text: `unconsumed messages dropped`,
		Meaning: "A queue with `whenFull=dropOldest` has lost messages that a group had not consumed.",
		Remedy:  "Add consumers, delete unused groups, or raise `maxBytes`.",
	},
	{
		ID: "WG0810", Text: `connector failed`,
		Meaning: "An outbox, source or destination failed and will retry, or its table has a setting that hides " +
			"or reorders rows. Logged once a minute.",
		Remedy: "Fix the error in the log entry. `waggle connector list` shows the current state.",
	},
	{
		ID: "WG0820", Text: `cannot store this broker's state for alerts`,
		Meaning: "The leader cannot see this broker's spool and connectors, so their alerts stay as they are. " +
			"Logged once per outage.",
		Remedy: "Fix the error in the log entry. It is usually the database connection.",
	},
	{
		ID: "WG0830", Text: `connectors file not reloaded`,
		Meaning: "After SIGHUP, the file had an error, or a new or changed table could not be checked. The broker " +
			"still uses its earlier file.",
		Remedy: "Fix the errors in the log entry, and send SIGHUP again.",
	},
	{
		ID: "WG0831", Text: `connector setting has no effect`,
		Meaning: "The connectors file has a setting that cannot apply, or that another setting cancels. " +
			"Logged at the start and after each reload.",
		Remedy: "Change or remove the setting as the log entry says. `waggle serve --check` lists all of them.",
	},
	{
		ID: "WG0833", Text: `anyone could post to these HTTP sources`,
		Meaning: "The broker has authentication, but a source has no `auth`. It does not start, or keeps its " +
			"previous connectors file.",
		Remedy: "Give the source [`auth`](connectors.md#webhook-authentication), or name it in `--public-sources`.",
	},
	{
		ID: "WG0838", Text: `transform skipped`,
		Meaning: "A transform with `onError: skip` failed, and the message was passed on unchanged. " +
			"Logged once a minute.",
		Remedy: "Correct the expression if it should handle such messages. " +
			"`waggle connector test NAME SAMPLE --connectors FILE` tries a sample.",
	},
	{
		ID: "WG0841", Text: `messages were removed before they were archived`,
		Meaning: "Retention, compaction or a purge removed messages that an `s3` destination had not confirmed. " +
			"Those of an interrupted upload may still be in the bucket. Logged once a minute, with their number.",
		Remedy: "Keep messages for longer than an outage lasts, or replace `retentionSeconds` and " +
			"`maxWaitTimeSeconds` with `completedRetentionSeconds`, which waits for the archive.",
	},
	{
		ID: "WG0902", Text: `kafka connection closed`,
		Meaning: "A request was malformed, oversized, unsupported or too slow, or a limit was reached; see `reason`. " +
			"Logged at most once in 10 s per reason. An unsupported request is logged once in 10 s per type, " +
			"version and `client_id`, for up to 32 of those.",
		Remedy: "Check that the client at `host` speaks Kafka, with the TLS and SASL settings of the broker and a " +
			"request version that it supports.",
	},
	{
		ID: "WG0903", Text: `kafka authentication failed`,
		Meaning: "A client sent an unsupported mechanism or a token that was refused. Logged at most once in 10 s.",
		Remedy:  "Use SASL OAUTHBEARER, or PLAIN with a valid token as the password.",
	},
	{
		ID: "WG0904", Text: `kafka request failed unexpectedly`,
		Meaning: "A bug in the broker ended one connection. Other connections are unaffected.",
		Remedy:  "Report the log entry with its stack.",
	},
	{
		ID: "WG0905", Text: `cannot accept Kafka connections; retrying`,
		Meaning: "The operating system refused a connection, usually because no file descriptors are left.",
		Remedy:  "Raise the limit on open files (`ulimit -n`), or reduce the number of clients.",
	},
	{
		ID: "WG0906", Text: `a Kafka client lacks a grant`,
		Meaning: "A request was refused, and `grant` names what it needs. For a group, that can be a topic " +
			"which another team reads under the same group ID. Logged at most once in 10 s.",
		Remedy: "Add the grant to the credential, or use another group ID.",
	},
	{
		ID: "WG0907", Text: `Kafka clients may not reach the advertised address; set --kafka-advertise`,
		Meaning: "The broker seems to be behind NAT, but advertises the host or port of its Kafka listener.",
		Remedy:  "Set `--kafka-advertise` to the address that clients reach.",
	},
	{
		ID: "WG0910", Text: `kafka topic request failed`,
		Meaning: "Creating, changing or deleting a topic failed unexpectedly. The client got `UNKNOWN_SERVER_ERROR`.",
		Remedy:  "Fix the error in the log entry, or report it.",
	},
	{
		ID: "WG0915", Text: `fetch cannot decode a segment`,
		Meaning: `A stored segment is corrupt or has an unknown format. Kafka consumers stop before it.`,
		Remedy:  `Upgrade the broker if the format is unknown. Otherwise restore the database, or seek past it.`,
	},
	{
		ID: "WG0920", Text: `refused a request of a Kafka group`,
		Meaning: "The group uses key or message delivery, its members use another group.protocol, " +
			"or a limit was reached; see `cause`. Logged at most once in 10 s.",
		Remedy: "Use another group ID, finish replacing the members, or delete groups that are no longer needed.",
	},
	{
		ID: "WG0921", Text: `a request of a Kafka group failed`,
		Meaning: "The database did not answer. Clients retry. Logged at most once a minute.",
		Remedy:  "Check the database if this continues.",
	},
	{
		ID: "WG0922", Text: `database history changed, Kafka group members evicted`,
		Meaning: "A failover, restore or crash may have removed records that Kafka consumers had read. " +
			"They rejoin at their committed offsets.",
		Remedy: "Restart consumers that assign partitions themselves; see docs/clients/kafka.md.",
	},
	{
		ID: "WG0923", Text: `cannot check the database for a failover`,
		Meaning: "The broker could not compare the server with the last Kafka epoch, or begin a new one. " +
			"It tries again with each heartbeat, and accepts no Kafka offset commit until it succeeds.",
		Remedy: "If this continues, correct the cause in `error`. `waggle doctor` lists missing privileges.",
	},
	{
		ID: "WG0924", Text: `lowered a Kafka offset to the end of its leader epoch`,
		Meaning: "A consumer has committed a position from before a failover or restore, which lost those records.",
		Remedy:  "If this continues, restart the consumer at `host`, which repeats an old epoch.",
	},
	{
		ID: "WG0930", Text: `a request of a Kafka transaction failed`,
		Meaning: "The database failed, the request was late, or it met a limit. Logged at most once in 10 s.",
		Remedy:  "Correct the cause in `error`; see docs/clients/kafka-transactions.md.",
	},
	{
		ID: "WG0931", Text: `aborting a Kafka transaction that timed out or spans a failover`,
		Meaning: "Its records and offsets are discarded, and its producer is fenced.",
		Remedy:  "None after a failover, or if the producer has died. Otherwise raise its transaction.timeout.ms.",
	},
	{
		ID: "WG0940", Text: `the SQS listener has stopped`,
		Meaning: "Accepting connections failed permanently. HTTP is unaffected.",
		Remedy:  "Fix the error in the log entry, and restart the broker.",
	},
	{
		ID: "WG0941", Text: `SQS connection failed`,
		Meaning: "A TLS handshake failed, or too many connections or files are open; see `cause`. " +
			"Logged at most once in 10 s.",
		Remedy: "Check the clients' TLS settings, add brokers, or raise the limit on open files (`ulimit -n`).",
	},
	{
		ID: "WG0942", Text: `SQS request failed unexpectedly`,
		Meaning: "A bug in the broker failed one request, which may have taken effect. Logged at most once in 10 s.",
		Remedy:  "Report the log entry with its stack.",
	},
	{
		ID: "WG0947", Text: `SQS authentication failed`,
		Meaning: "A request had no credentials, or its access key, signature or session token was refused. " +
			"Logged at most once in 10 s.",
		Remedy: "Fix the client at `host` as `detail` says.",
	},
	{
		ID: "WG0948", Text: `cannot reload the SQS access keys; the previous keys stay in use`,
		Meaning: "The file of `--sqs-keys-file` is invalid or cannot be read. Keys removed from it still work, " +
			"and a restart would fail. Logged once per change.",
		Remedy: "Fix the logged error. The broker then reloads the file.",
	},
	{
		ID: "WG0949", Text: `SQS access keys use tenants that tokens cannot select`,
		Meaning: "Some keys have a `tenant`, but `--jwt-tenant-claim` is not set. " +
			"Only those keys can reach their queues; HTTP and Kafka clients and the CLI cannot.",
		Remedy: "Set `--jwt-tenant-claim`, or remove `tenant` from the keys.",
	},
	{
		ID: "WG0950", Text: `an SQS action failed`,
		Meaning: "An unexpected error. The client got `InternalFailure`.",
		Remedy:  "Report it, with the logged error.",
	},
	{
		ID: "WG0951", Text: `the dead-letter queue cannot take messages, so they stay in their queue`,
		Meaning: "The target of an SQS redrive policy is missing, or refuses messages. They are delivered again. " +
			"Logged at most once a minute.",
		Remedy: "Create the target, fix the logged error, or change `RedrivePolicy`.",
	},
	{
		ID: "WG0957", Text: `delayed messages of a deleted queue not cancelled`,
		Meaning: "The queue is deleted. The leader drops its delayed SQS messages when they are due; " +
			"until then they count towards `--max-timers`.",
		Remedy: "Check the database if this continues.",
	},
	{
		ID: "WG0961", Text: `by route`,
		Meaning: "Messages are in the object store, and it is unavailable or this broker has no `--object-store`. " +
			"Nothing is skipped, and no attempt is counted.",
		Remedy: "Fix the logged cause. Give every broker the same `--object-store`.",
	},
	{
		ID: "WG0962", Text: `by route`,
		Meaning: "An object that holds messages is missing or damaged. Their partition stops there.",
		Remedy: "Restore the object, or seek past the offsets that `waggle why QUEUE` names. " +
			"Check that the prefix has no expiry rule.",
	},
	{
		ID: "WG0966", Text: `object store check failed`,
		Meaning: "At startup, a test object could not be uploaded, read, listed or deleted. The broker runs, but " +
			"tiering and reads of tiered messages may fail.",
		Remedy: "The log entry contains the cause. Restart the broker after changing the file of `--object-store`.",
		Look:   `waggle serve --check`,
	},
	{
		ID: "WG0970", Text: `the database uses another object store`,
		Meaning: "The database has recorded another bucket or prefix than `--object-store` names.",
		Remedy:  "Use the recorded store. If it holds no objects, `waggle objects forget-store` releases it.",
	},
	{
		ID: "WG0971", Text: `cannot move the bodies of queue`,
		Meaning: "Bodies cannot move to the object store, or back. They stay where they are.",
		Remedy:  "Fix the cause that `waggle objects status` shows. The leader retries by itself.",
	},
	{
		ID: "WG0972", Text: `deletion of objects is stopped`,
		Meaning: "Another database may need the unused objects, or the store fails.",
		Remedy:  "See `waggle objects status`. Run `waggle migrate new-identity` on a copy of the database.",
	},
	{
		ID: "WG0973", Text: `the leader has no object store`,
		Meaning: "No body moves and no object is deleted while this broker leads.",
		Remedy:  "Start every broker with `--object-store`.",
	},
	{
		ID: "WG0974", Text: `the object store has neither the beacons nor the newest objects`,
		Meaning: "The store has the recorded name, but is empty, outdated or incomplete. " +
			"Nothing is uploaded or deleted.",
		Remedy: "Check the mount or the endpoint. If the contents are lost, run `waggle objects accept-store`.",
	},
	{
		ID: "WG0975", Text: `the original cluster still uses these objects`,
		Meaning: "`waggle objects adopt` has found a recent beacon of the cluster that owns the objects.",
		Remedy:  "Use `--copy`, or stop the original for good and wait five minutes.",
	},
	{
		ID: "WG0977", Text: `new queue is not tiered`,
		Meaning: "`--default-queue-options` has `storage=tiered` or `storage=direct`, but a live broker " +
			"has no `--object-store`. The queue was created with `storage=database`.",
		Remedy: "Fix the logged cause, then run `waggle queue configure QUEUE storage=tiered` (or `direct`).",
	},
	{
		ID: "WG0978", Text: `direct writes fall back to the database`,
		Meaning: "An upload failed or stalled. This broker writes queues with `storage=direct` to PostgreSQL " +
			"until a probe of the object store succeeds. No message is lost.",
		Remedy: "If it lasts, run `waggle doctor --object-store FILE` on that host, and watch PostgreSQL's disk.",
	},
}
