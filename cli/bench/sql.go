package bench

import (
	"embed"

	"waggle/internal/storage/sqlfs"
)

//go:embed sql/*.sql
var sqlFiles embed.FS

// sqlText returns the statement in the file with that name.
var sqlText = sqlfs.MustLoad(sqlFiles).Text
