// Package jobtest tests the limits, cancellation and history of jobs where the conformance suite cannot: while
// processes are killed, across migrations, with a spool, encryption or retention, and with SQS consumers.
//
// It has only tests. WAGGLE_TEST_LONG=1 adds more groups and kills, including those of PostgreSQL.
package jobtest
