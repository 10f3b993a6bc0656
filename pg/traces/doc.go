// Package traces holds the SQL that stores and reads what clients report about their messages.
package traces

import (
	"embed"

	"waggle/internal/storage/sqlfs"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text
