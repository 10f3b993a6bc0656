// Command peers runs the same work on waggle and on what people would use instead, one after the other on the same machine:
// durable publish, deliver, acknowledge, with 256-byte payloads. It stands in a module of its own, so that the product does
// not depend on any of them.
//
// With -jobs, it instead compares waggle with River on handlers that take time or fail; see
// docs/reference/benchmarks.md. With -ordinary, it compares them on quiet queues, with several brokers and a database
// across a network. With -kafka-wake, it measures the idle latency from a produce on one broker to a fetch on another.
// With -snapshot, it compares waggle with River on quiet queues under a held snapshot. With -steps, it compares
// jobs of three steps with DBOS and Absurd, through the Python SDK of each.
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
//   - The versions are River 0.51.2, NATS 2.15.3, RabbitMQ 4.2.5 and Redis 8.8.0.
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
package main
