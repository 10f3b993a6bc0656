// Package local runs a private, single-user PostgreSQL server for `waggle dev` and for tests. It is not for production
// use.
//
// The server listens only on 127.0.0.1, requires a random password, and stores all its state in one directory. Data
// survives a restart with the same directory; deleting the directory deletes the server. Only one process can use a
// directory at a time. A stale lock file or an orphaned server left by kill -9 does not prevent the next start: the
// orphan is shut down cleanly first.
//
// Directory layout:
//
//	lock        held (flock) by the process that owns the server; contains its pid
//	data/       the data directory; created as data.new and renamed when complete
//	password    the superuser password, readable only by its owner
//	server.log  the server log
//
// The server is a child process in its own process group. Ctrl-C in a terminal therefore reaches only the parent, which
// can stop the server last.
//
// PostgreSQL refuses to run as root. When started by root, the server runs as the directory's owner, "postgres" or
// "nobody". See account.go for how that account accesses a directory below a restricted one such as /root.
package local
