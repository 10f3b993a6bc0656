// Package metricrows holds the SQL for the history of queues and brokers. Each broker adds to the rows of the current
// minute. The leader sums them up into hours, and deletes old ones.
package metricrows

import (
	"embed"

	"waggle/internal/storage/sqlfs"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text
