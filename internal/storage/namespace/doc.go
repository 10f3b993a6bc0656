// Package namespace names the PostgreSQL schema of an installation, and derives everything else that installations in
// one database must not share: the notification channel, advisory lock keys and session names.
//
// All SQL in this repository is written for the schema waggle. A connection to another installation rewrites each
// statement as it is sent (see pgconnect.Connect), so call sites do not know the schema. These forms are rewritten:
//
//	waggle.queue      a qualified name, also in a literal such as 'waggle.queue'::regclass
//	'waggle'          the schema name as a literal
//	schema waggle     also with "if exists" or "if not exists"
//	'waggle '         the prefix of a session's application_name
//
// Custom settings, as in current_setting('waggle.locked'), stay as they are, and so do all parameters. A table name
// that is passed as a parameter must be built with [Name.Table]. User text must never be part of a statement.
//
// Inside the program, the name travels with the connection string (see [Name.InURL]), so that whatever can reach the
// database also reaches the right installation.
package namespace
