// Package store holds the SQL that reads logs by offset, without a consumer group.
package store

import (
	"embed"

	"waggle/internal/storage/sqlfs"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text
