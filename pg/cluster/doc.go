// Package cluster holds the SQL with which brokers form a cluster: the registry, the mesh keyring and its rotation,
// and what any broker may know and change about the leader and its jobs.
//
// It also ends the sessions of peers that are frozen or gone. Those statements use pg.ReadIndexed, because requests
// that wait for such a peer's locks can occupy every connection of the other pools.
//
// The leader's own session and the fence of its transactions are in package pg.
package cluster

import (
	"embed"

	"waggle/internal/storage/sqlfs"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text
