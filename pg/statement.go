package pg

import (
	"embed"

	"waggle/internal/sqlfs"
)

//go:embed sql
var statementFiles embed.FS

var statements = sqlfs.MustLoad(statementFiles)

// statement returns the text of sql/<area>/<name>.sql.
func statement(name string) string { return statements.Text(name) }
