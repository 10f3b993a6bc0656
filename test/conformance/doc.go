// Package conformance is a black-box test suite for the HTTP behavior that published clients rely on. Its checks share
// no code with the broker, so it can test any compatible server.
//
//	go test ./test/conformance                                     starts and tests three brokers from this repository
//	go test ./test/conformance -urls http://a:6632,http://b:6632   tests running servers, at random
//
// The contract follows the sources and documentation of Queen MQ 1.x. The suite imitates the requests of Queen's
// JavaScript, Python and Go clients; it does not run them. A full run fails if any route of the contract was never
// requested.
//
// # Settings
//
// WAGGLE_CONFORMANCE_URLS can replace -urls. Every run uses new names, so you can repeat it against a server that is in
// use. Only the two tests that toggle maintenance mode affect other clients. Exclude them with -skip 'Maintenance'.
//
// Some tests need settings that cannot be changed over HTTP. They are reported as skipped if you pass only -urls.
//
//   - -urls needs the defaults, with RETENTION_INTERVAL=2000.
//   - -tenant-urls also needs QUEEN_TENANCY_HEADER=true and QUEEN_KV_TRUSTED_PROXY=1.
//   - -jwt-urls and -jwt-secret also need JWT_ENABLED=true, and the secret in JWT_SECRET.
//
// With -strict-queen, the suite expects Queen's behaviour where waggle's differs, and starts its brokers with that
// flag.
//
// Two flags change the database of the brokers that the suite starts. make test-long runs the first alone, then both
// together.
//
//   - -odd-settings starts from an empty database whose role has many non-default settings.
//   - -pgbouncer connects the pools through PgBouncer in transaction mode. It needs version 1.21 or newer on PATH.
//
// make test-long also runs two suites at once against two installations in one database
// (test/conformance.TestTwoInstallationsPassTheSuiteAtOnce).
//
// Tests of the key-value store, timers, delayed pushes, schedules and ephemeral queues skip if the server returns a
// JSON 404 for them. Locks are out of scope.
//
// # Response patterns
//
// Tests describe responses with patterns such as {id:v7,status:=queued|=duplicate,error?:string}. Keys must appear in
// that order, ? marks an optional key, and additional keys are ignored.
package conformance
