// Package plantest checks the plan of every SQL statement of the product. docs/internals/tables.md has the rules, and
// the ways to meet them.
//
// The check finds the SQL files and the Go strings with queries, and fills in their placeholders. It derives the pool
// or transaction of each statement from the functions that name it. If they show none, the statement must pass in
// every pool. The settings come from the product's own connections, and the tables and indexes from the catalog.
//
// It explains generic plans and runs nothing. So it does not see a plan for particular values, or how many rows lie
// within a bound. Package growthtest measures those.
//
// To check some statements and see their plans:
//
//	go test -C test ./plantest -run Every -only 'replay_|timer/' -plans
package plantest
