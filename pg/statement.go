package pg

import (
	"embed"

	"waggle/internal/storage/sqlfs"
)

//go:embed sql
var statementFiles embed.FS

var statements = sqlfs.MustLoad(statementFiles)

// statementName is the base name of a file in sql/. Values must originate from constants, so that TestStatementNames can
// check them all.
type statementName string

// preparedName is the name of a statement in flushStatements or producerStatements, which flush connections prepare.
type preparedName statementName

// statement returns the text of sql/<area>/<name>.sql.
func statement(name statementName) string { return statements.Text(string(name)) }
