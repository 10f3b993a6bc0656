package repotest_test

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestAProgramForAnEarlierReleaseStillRuns(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())

	const source = "test/repotest/testdata/released_program/main.go"
	program := exec.CommandContext(t.Context(), "go", "run", source, database.URL)
	program.Stderr = t.Output()
	output, err := program.Output()
	require.NoError(t, err)

	require.Equal(t, `the queue exists: true
the broker popped "order"
acknowledged: true
the engine popped "invoice"
`, string(output))
}
