// Package bench measures a cluster relative to the machine it runs on.
//
// Each scenario (Row) reports a ratio: the cluster's result divided by a baseline measured on the same machine in the
// same run. A baseline is the minimum cost of the work: handling the same requests without storing them, inserting
// prebuilt blobs directly into the same PostgreSQL server, or updating one row. Ratios are comparable across machines;
// absolute numbers are not.
//
// A measurement (side) lasts a few seconds. A round runs each required measurement once, in sequence, so a temporary
// slowdown affects the result and its baseline equally. A scenario reports the median of its rounds. Each measurement
// also records commits, WAL volume and the CPU time of the brokers, PostgreSQL and the load generator, where regressions
// appear first. Consumed messages are audited: each must arrive exactly once, in the order its connection pushed it.
//
// The load generator shares CPUs with the system under test, so it must be cheap: requests are byte templates with IDs
// patched in place, connections are plain sockets, and responses are scanned rather than parsed.
package bench
