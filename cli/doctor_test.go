package cli

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/cli/doctor"
	"waggle/pg/pgtest"
)

func TestDoctorPrintsFindingsAndExitsByThem(t *testing.T) {
	t.Parallel()
	broker := newFake(t)
	broker.answer = func(w http.ResponseWriter, _ *http.Request, _ []byte) bool {
		_, _ = w.Write([]byte("{}"))
		return true
	}
	got := run(t, "", "doctor", "--url", "http://127.0.0.1:1", "--database-url", "postgres://x:y@127.0.0.1:1/z")
	requireCode(t, ExitDatabase, got)
	require.Regexp(t, `(?m)^PROBLEM +database-unreachable: the database at 127\.0\.0\.1:1 is unreachable: .*\. Start it`, got.stdout)

	empty := pgtest.New(t, pgtest.Empty())
	got = run(t, "", "doctor", "--url", broker.URL, "--database-url", empty.URL)
	requireCode(t, ExitGate, got)
	require.Regexp(t, `brokers that answered: 1, database: examined, PostgreSQL \d+\.\d+\n$`, got.stdout)
	requireCode(t, ExitUsage, run(t, "", "doctor", "--url", "ftp://127.0.0.1"))

	got = run(t, "", "doctor", "--url", "http://127.0.0.1:1", "--json")
	requireCode(t, ExitFailed, got)
	var report doctor.Report
	require.NoError(t, json.Unmarshal([]byte(got.stdout), &report))
	require.Equal(t, doctor.Problem, report.Findings[0].Severity)
	require.Equal(t, "not-looked-at", report.Findings[1].Name, "the database was not named")

	file := filepath.Join(t.TempDir(), "cluster.json")
	content := `{"postgres":"` + empty.URL + `","brokers":[{"name":"a","http":"` + broker.URL + `"}]}`
	require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
	requireCode(t, ExitGate, run(t, "", "doctor", "--cluster", file))
}

func TestDoctorFindsTheDatabaseByLibpqsVariables(t *testing.T) {
	t.Setenv("PGHOST", "127.0.0.1")
	t.Setenv("PGPORT", "1")
	got := run(t, "", "doctor", "--url", "http://127.0.0.1:1")
	requireCode(t, ExitDatabase, got)
	require.Contains(t, got.stdout, "the database at 127.0.0.1:1 is unreachable")
}

func TestTheExitCodeIsThatOfTheWorst(t *testing.T) {
	t.Parallel()
	for severity, want := range map[doctor.Severity]int{doctor.Remark: ExitDone, doctor.Warning: ExitWarning, doctor.Problem: ExitFailed} {
		err := diagnosis(&doctor.Report{Findings: []doctor.Finding{{Severity: severity}}}, doctor.Warning)
		require.Equal(t, want, report(nil, err), severity)
	}
	require.NoError(t, diagnosis(&doctor.Report{Findings: []doctor.Finding{{Severity: doctor.Warning}}}, doctor.Problem))
}
