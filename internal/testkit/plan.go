package testkit

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// PlanFacts is what a statement cost, in units that do not depend on the machine's load.
type PlanFacts struct {
	Rows float64 `json:"Actual Rows"`
	// Hit and Read count the pages of tables and indexes, and Temporary those written to temporary files.
	Hit       int `json:"Shared Hit Blocks"`
	Read      int `json:"Shared Read Blocks"`
	Temporary int `json:"Temp Written Blocks"`
}

// Pages is the number of page accesses.
func (f PlanFacts) Pages() int { return f.Hit + f.Read }

// Explain runs a statement under EXPLAIN ANALYZE, and rolls its changes back.
func Explain(t testing.TB, conn *pgx.Conn, statement string, args ...any) PlanFacts {
	t.Helper()
	tx, err := conn.Begin(t.Context())
	require.NoError(t, err)

	var plans []struct {
		Plan PlanFacts `json:"Plan"`
	}
	const explain = "explain (analyze, buffers, timing off, format json) "
	err = tx.QueryRow(t.Context(), explain+statement, args...).Scan(&plans)
	require.NoError(t, err)
	require.NoError(t, tx.Rollback(t.Context()))
	return plans[0].Plan
}
