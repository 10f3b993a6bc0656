package testkit

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/local"
	"waggle/pg/pgtest"
)

// Backup is a dump that was taken with the commands of docs/operate/backup.md.
type Backup struct {
	t      testing.TB
	url    string
	folder string
}

// BackUp dumps a database as its owner.
func BackUp(t testing.TB, database *pgtest.Database) *Backup {
	t.Helper()
	backup := &Backup{t: t, url: database.URL, folder: t.TempDir()}
	require.NoError(t, os.WriteFile(filepath.Join(backup.folder, "psqlrc"), nil, 0o600))

	output, err := backup.run(backup.documented("pg_dump "))
	require.NoError(t, err, output)
	return backup
}

// Restore runs the documented restore over the database, and returns its output.
func (b *Backup) Restore() (string, error) {
	return b.run(b.documented("pg_restore --clean "))
}

// RestorePlainly runs a plain `pg_restore --clean` over the database, which continues after errors.
func (b *Backup) RestorePlainly(options string) (string, error) {
	return b.run(`pg_restore --clean --dbname="$WAGGLE_DATABASE_URL" ` + options + " waggle.dump")
}

// RestoreWithErrors is RestorePlainly for a restore that must fail to drop something.
func (b *Backup) RestoreWithErrors(options string) {
	b.t.Helper()
	output, err := b.RestorePlainly(options)
	require.Error(b.t, err)
	require.Contains(b.t, output, "cannot drop")
}

// documented returns the first block of commands that begins with the text.
func (b *Backup) documented(beginning string) string {
	page, err := os.ReadFile(Path(b.t, "docs/operate/backup.md"))
	require.NoError(b.t, err)

	block := regexp.MustCompile("(?s)```bash\n(" + regexp.QuoteMeta(beginning) + ".*?)```").FindSubmatch(page)
	require.NotNil(b.t, block, "no commands begin with %q", beginning)
	return string(block[1])
}

func (b *Backup) run(script string) (string, error) {
	programs, _, err := local.FindPrograms(b.t.Context())
	require.NoError(b.t, err)

	shell := exec.CommandContext(b.t.Context(), "bash", "-euc", script)
	shell.Dir = b.folder
	shell.Env = append(os.Environ(),
		"PATH="+programs+string(os.PathListSeparator)+os.Getenv("PATH"),
		"PSQLRC=psqlrc", "LC_ALL=C", "WAGGLE_DATABASE_URL="+b.url)
	output, err := shell.CombinedOutput()
	return string(output), err
}
