// Package store holds the SQL that lists topics, and finds their partitions and offsets.
package store

import (
	"embed"

	"waggle/internal/storage/sqlfs"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text
