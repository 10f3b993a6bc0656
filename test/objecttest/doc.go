// Package objecttest tests and measures tiered storage and direct writes with real broker processes.
//
// `make test-objects` runs each scenario against a mock and against SeaweedFS, both behind a proxy that injects faults.
// ONLY=mock selects a store, and ONLY=/outage a scenario. The ordinary suite has one short test.
//
// `make bench-objects` reports ratios within one run. It needs an idle machine and about 6 GB of disk space.
// ONLY=Direct selects direct writes, which always use the mock and need Java and about 4 GB of memory.
// ARGS takes these flags:
//
//	-scale 0.1       multiplies the amounts of data; below 1, the history does not fill the caches
//	-mock            keeps the objects in the test's memory instead of SeaweedFS
//	-baseline PATH   is the absolute path of the build with which BenchmarkDatabaseQueue compares this one
package objecttest
