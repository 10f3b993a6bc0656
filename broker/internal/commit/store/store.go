// Package store holds the SQL that tracks which queues may hold encrypted data.
package store

import (
	"embed"

	"waggle/internal/storage/sqlfs"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text
