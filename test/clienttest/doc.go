// Package clienttest holds the rules of workers and producers, as scenarios that every client must pass.
//
//	WAGGLE_TEST_CLIENTS=1 go test -C test ./clienttest
//	WAGGLE_TEST_CLIENTS=1 go test -C test ./clienttest -run '/typescript'
//
// A scenario starts real brokers and drives a small program that uses only a client's public API. There are four
// subjects:
//
//	go               test/clienttest/program
//	typescript       clients/typescript/test/scenario.js
//	python-asyncio   clients/python/tests/scenario.py, with the asyncio client
//	python-blocking  the same, with the blocking client
//
// Without the variable, the tests are skipped. With it, a missing tool is a failure. More scenarios run if
// WAGGLE_TEST_RELEASE_030 or WAGGLE_TEST_RELEASE_070 is the path of that release's binary.
//
// # Rules
//
// A worker:
//
//   - starts the jobs of a key in order and one at a time, and other keys concurrently.
//   - loses no job when it crashes, or when a broker does.
//   - renews the lease of a slow handler, which delays only its own key.
//   - cancels a handler whose lease is lost, also if it reaches no broker. The handler's result then has no effect.
//   - cancels the handler of a cancelled job, and no other. If the handler succeeds anyway, the job is completed.
//   - sends progress with an early renewal, and a result with the ack, also in a transaction.
//   - on a stop, lets running handlers finish within the stop timeout, and hands back the other jobs at once without
//     using up an attempt.
//   - stops within a second if it holds no job, even if the broker or its database is down or hung.
//   - stays within its concurrency and its bytes, and still processes a job that is larger than those.
//   - retries a failure until the queue's retry limit, after the handler's delay, the application's back-off, the
//     queue's or the default, whichever is set first. A snooze is no failure, and a handler timeout is one.
//   - runs a job once even if handlers hold the thread or event loop for longer than the lease.
//   - in a pool, shares handlers among queues by priority and weight.
//   - stores its filter before its first pop, and is refused while a live worker has another.
//   - ends with an error, having run nothing, if the group has another mode, the broker does not echo the mode, or its
//     fixed token is invalid. It outlasts a proxy's responses and an expired token that can be refreshed.
//
// A producer:
//
//   - stores each confirmed send once and in order per key, through the loss of a broker, a database outage, and the
//     loss of the broker that spooled its messages.
//   - sends integers, text and bytes so that a worker in any language reads them unchanged.
//   - derives a keyless message's partition from its transaction ID, in the same way in every language.
//   - writes the same string for a job's handle in every language, and can use those of the others.
//
// Any client, given one broker:
//
//   - learns the others, also while all are replaced, but never through a proxy or with discovery off.
//   - leaves a frozen broker without a failed call or a lost lease, and logs once that it has gone and returned.
//   - applies each key-value write and transaction once, although responses are lost.
//
// Each feature in the table of docs/reference/clients.md has a scenario.
//
// # Intended differences
//
// The TypeScript and Python workers know when a handler has acknowledged its job in a transaction. They send no second
// ack, and let the handler continue. The Go worker does not. The broker ignores a second ack,
// and a handler that continues can be cancelled for a lost lease.
//
// The default delivery is by key in TypeScript and Python, and by partition in Go. A Go handler takes only the schema
// versions that it names. The Go program sets both to match the others.
//
// The Go program sends large integers as big.Int, because the SDK writes a json.Number as a string.
//
// # Protocol
//
// A program's last argument is JSON; see [Options]. It reads one [Command] per line from standard input, and writes
// one [Event] per line to standard output. Its log goes to standard error. A job's payload is a [Plan], which says what
// the handler does.
//
// SIGTERM stops a worker, and the end of standard input stops any program. It must then exit by itself, with status
// 0. If the worker ends with an error, the status is 1.
package clienttest
