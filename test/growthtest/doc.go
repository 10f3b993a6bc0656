// Package growthtest checks that a request or a background round costs what it returns or changes, whatever else the
// database holds.
//
//	make test-growth                   # all cases
//	make test-growth ONLY=Snapshot/key # those that match
//
// The unit is pages: the shared buffers that pg_stat_statements counts as hit or read. Each case runs on broker
// processes, at a usual size and at ten times that, and may cost at most twice as much at the larger one:
//
//	usual, large := startSites(t, 1)
//	requireFlat(t, usual, large, func(s *site) cost {
//		return s.measure(t, func() { ... })
//	})
//
// Every site has its own PostgreSQL server, copied from a template that testdata/fill.sql describes. Autovacuum is off
// and the leader's jobs are disabled, so that nothing runs unless the test asks for it.
//
// WAGGLE_TEST_GROWTH_DIR names a folder that keeps the templates between runs. WAGGLE_TEST_GROWTH_PROGRAM names
// another build to measure.
package growthtest
