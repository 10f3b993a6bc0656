// Package pg is the broker's PostgreSQL access layer: connection pools, transactions and queries. It runs statements
// and returns their results; the callers decide how a broker behaves.
//
// Each statement is a file sql/<area>/<name>.sql whose header names its caller and the locks it takes. Go code refers
// to a statement by its base name, which must be unique across areas. A test rejects unknown names and unused files.
package pg
