// Package store holds the queries of package admin. They only read, and use the general pool unless they say otherwise.
package store

import (
	"embed"

	"waggle/internal/storage/sqlfs"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text
