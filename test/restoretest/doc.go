// Package restoretest takes the database back to a backup under three running brokers, in each way that operators do,
// directly and behind PgBouncer. Package tenantledger supplies the load and the audit.
//
//	make test-restore
//	make test-restore ONLY=cold_copy/pgbouncer
//	make test-restore PROGRAM=/path/to/another/waggle
package restoretest
