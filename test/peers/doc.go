// Command peers runs the same work on waggle and on what people would use instead, one after the other on the same
// machine: durable publish, deliver, acknowledge, with 256-byte payloads. It stands in a module of its own, so that the
// product does not depend on any of them.
//
// With -jobs, it instead compares waggle with River on handlers that take time or fail; see
// docs/reference/benchmarks.md. With -ordinary, it compares them on quiet queues, with several brokers and a database
// across a network. With -kafka-wake, it measures the idle latency from a produce on one broker to a fetch on another.
// With -snapshot, it compares waggle with River on quiet queues under a held snapshot. With -steps, it compares
// jobs of three steps with DBOS and Absurd, through the Python SDK of each. With -tasks, it compares the task APIs of
// the Python and TypeScript SDKs with Celery, PgQueuer, BullMQ and Graphile Worker.
//
// # Flags of the job scenarios
//
//   - -jobs takes all, or scenarios such as slow,slow+keys. A ratio needs both of its scenarios.
//   - -size, -handlers and -keys default to 20,000 jobs, 500 concurrent handlers and 10,000 keys.
//   - -hold is the age of the snapshot when the measurement starts, a minute by default.
//   - -profile DIR writes CPU profiles of each measured backlog. The worker's includes the producers. A relative path
//     starts at test/peers.
//   - -systems, -rounds and -json select the systems, the number of rounds and the output. Brokers also read WAGGLE_
//     variables from the environment.
//
// # Ordinary load method
//
//   - Each queue has three worker.PerKey workers, one on each broker, with 8 handlers of 10 ms. fleet has 12 workers
//     with 8 handlers of 20 ms.
//   - Sends follow a fixed schedule, and each has a random key and broker. Latency counts from the scheduled time.
//   - The cold scenarios measure from the first job, 4 s after the workers have started. The others first send 5,000
//     jobs, and warm up for 5 s. idle warms up for 20 s and measures 26 jobs, and burst sends 200 jobs after two quiet
//     minutes. Figures per job include all background work.
//   - CPU time covers the producers, workers, brokers, PostgreSQL and the proxy that adds the delay. The proxy also
//     counts trips and statements.
//   - River has a fetch cooldown of 5 ms and 24 connections. It keeps no order per key.
//
// # Job method
//
//   - Each measurement has a new database and new brokers, and warms up with 2,000 empty jobs. Then 16 producers send
//     all jobs in batches of 100, with 256-byte payloads, and the workers start.
//   - The rate counts from the start of the workers until the handlers of 95% of the jobs have succeeded. The rest
//     would measure the slowest handler.
//   - CPU time covers the producers, workers, brokers and PostgreSQL, from the first send until the last completion is
//     stored.
//   - A run fails unless every job succeeds exactly once, each key stays in order, and the database shows every job as
//     completed.
//   - waggle uses default queue options, a client.Stream and worker.Run with worker.PerMessage.
//   - River uses InsertManyFast, its batched completion, a fetch cooldown of 20 ms and a poll interval of 100 ms. Its
//     table is analyzed before the workers start, outside the measurement.
//   - Both workers retry at once. By default, both would wait about a second.
//   - A variant changes one condition: +keys, +cluster, +spread, +backlog, +snapshot, +history, +fair or +blocked.
//   - The snapshot variant sends and drains one backlog after another for a minute. It then measures one more, with the
//     snapshot still held.
//
// # Comparison method
//
//   - 64 producers publish single messages, or 16 publish batches of 100. Payloads are 256 bytes of non-repeating text.
//   - Producers send as fast as they can, and wait once 20,000 messages are unconsumed. Delivery latency includes the
//     time in that backlog.
//   - All systems write to disk before responding. None lost or duplicated a message, or violated the requested order.
//   - Each system uses its cheapest number of consumers. They take up to 200 messages at a time, except for River
//     (1,000) and the SDK (4,000). Where it saves CPU, they sleep 20 ms after a short batch.
//   - waggle runs one broker. The SDK uses one client.Stream, and one worker with partition delivery and a batch
//     handler.
//   - waggle's queues have a minPopWaitTime of 20 ms, and delete consumed messages after a second. River and NATS keep
//     theirs.
//   - Plain HTTP uses autopilot, one ack per partition and a minimal benchmark client. Most other systems use their
//     official clients.
//   - River and NATS do part of their work in the client process, which also hosts the NATS server.
//   - go.mod has the versions of River and NATS. RabbitMQ and Redis are those of the machine.
//   - NATS syncs every write, which is not its default. nats-default measures it without.
//   - Further systems are waggle-embedded, waggle and waggle-hashed (plain HTTP), waggle-client (the Go SDK's direct
//     calls), skip-locked-lease (a table with leases), and waggle-kafka with its baseline kfake-sync, franz-go's test
//     server with an fsync for each batch.
//
// # Snapshot method
//
// -snapshot all sends 50 jobs/s over 10 queues for 10 s, before a snapshot and after 30,000 jobs under it (-held-jobs,
// at up to -held-rate). Tables are analyzed before each measurement. Pages are the shared buffers that
// pg_stat_statements counts, including background work.
//
// # Steps method
//
//   - One process submits 1,000 jobs (-step-jobs) to two running workers (-step-workers), each with up to 16 handlers
//     (-step-handlers). The time runs from the first submit until the database shows every job as completed. A run
//     fails unless it also has every step.
//
//   - The systems take turns, each in a new database. Cold is the first 1,000 jobs of new processes, and warm the next
//     1,000. Telemetry is off.
//
//   - waggle submits 100 jobs concurrently, so that they share requests, and runs async handlers in app.worker. The
//     worker command's child processes, with one job each, are not measured.
//
//   - DBOS submits 100 jobs in one transaction, and runs threads with a connection each. It polls every 20 ms instead
//     of every second; 5 and 50 ms were no faster.
//
//   - Absurd submits 100 jobs in one transaction. Each worker has four clients with a connection and one handler each,
//     which claim 32 jobs and poll every 50 ms. Sixteen handlers reached 0.6 to 0.85 of that rate.
//
// # Tasks method
//
// -tasks takes all, or a list of scenarios. Their sizes are given here for the default -task-jobs of 3,000.
//
//   - submit: one caller submits 1,000 jobs, each after the last has returned. The CPU time is per submit. That of the
//     servers covers the broker and PostgreSQL, or Redis.
//   - concurrent: 64 callers in one process do the same. They are threads for Celery, coroutines for PgQueuer and on
//     Node.js, and each in turn for waggle in Python. They submit a second's worth of jobs by a trial of 1,000: at
//     least as many, and at most half of those of warm.
//   - latency: 250 jobs at 50 jobs/s to a warm worker, from the call of submit to the start of the handler.
//   - backlog: a new worker finds 3,000 jobs, which were submitted 100 at a time. The rate counts from the first
//     handler's start to the last one's.
//   - warm: the same with 6,000 jobs for child processes, 18,000 for one Python process and 36,000 for Node.js. The
//     first quarter is a warm-up.
//
// A backlog's time includes neither the first claim nor the last completions. That favors large claims in backlog, and
// hardly matters in warm. submit and concurrent run without a worker, after a warm-up of a third of their jobs.
//
// The systems take turns, each with a new database or Redis server, one sender, and a new worker for each scenario.
// Every submit is on disk when it returns: Redis has appendfsync always. Systems on Redis are left out if redis-server
// is not installed. A handler only notes its job's number and the time, and its process reports those every 100 ms.
// A run fails unless every job runs exactly once and is then stored as completed.
//
// A ratio divides waggle's figure by the best of the listed peers in the same round. The table has its median and
// range over the rounds.
//
// # Systems of the tasks
//
// waggle has one broker, default settings, and the SDKs of this checkout. python/requirements.txt and
// typescript/package.json have the versions of the peers. Their PostgreSQL tables are vacuumed and analyzed before a
// worker starts.
//
//   - waggle-py and celery have 4 child processes. waggle-py is the worker command.
//   - Celery uses its prefork pool and hiredis. It acknowledges late and requeues the job of a lost child, so that it
//     loses no job. It prefetches 128 jobs for each child; 4 and no limit have the same rate. Each submitter has a
//     connection. Results, rate limits, remote control, gossip, mingle and heartbeats are off.
//   - waggle-py0 and pgqueuer run 16 handlers in one process. waggle-py0 is the worker command with --processes 0, and
//     its handler is a plain function, which runs in a thread. PgQueuer's is a coroutine.
//   - PgQueuer uses asyncpg, uvloop and its durable tables. It claims and completes 500 jobs at a time, and a semaphore
//     limits its handlers. Its own max_concurrent_tasks of 16 also limits the claims, and reached 0.4 of that rate.
//     Its sender has 2 connections, without the reset that asyncpg's pool adds to each call. More were no faster.
//   - waggle-ts, bullmq and graphile run 100 handlers in one process, the least that BullMQ advises for jobs that wait.
//   - BullMQ uses ioredis, and removes completed jobs. Automatic pipelining was no faster.
//   - Graphile Worker has the settings of its performance guide: a local queue of 500 jobs, completions in batches
//     without a delay, and 25 connections. Larger queues and delays were no faster once warm. It logs only errors, and
//     its sender has 16 connections; 2 to 64 have the same rate.
package main
