// Package tasktest runs flows, unique jobs and limited tasks while brokers, workers and PostgreSQL are killed, and
// measures what they cost. Workers are processes of the test program itself.
//
//	go test -C test ./tasktest -run '^$' -bench . -benchtime 1x
package tasktest
