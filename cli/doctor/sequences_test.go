package doctor

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

func TestSequencesThatAreBehindAreFound(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	execute(t, database.URL, "insert into waggle.purge (partition_id) values (7)")

	finding := requireFinding(t, examine(t, Config{DirectURL: database.URL}), "sequences-behind")
	require.Contains(t, finding.Text, "partition_id_seq")

	execute(t, database.URL, strings.Split(finding.Remedy, "`")[1])
	require.False(t, examine(t, Config{DirectURL: database.URL}).Has("sequences-behind"))
}
