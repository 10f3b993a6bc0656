// Package cluster holds the SQL with which brokers form a cluster: the registry, the mesh keyring and its rotation,
// and what any broker may know and change about the leader and its jobs.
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
