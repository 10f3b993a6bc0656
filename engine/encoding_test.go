package engine_test

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/cli/doctor"
	"waggle/client"
	"waggle/engine"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/local"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// databaseWith creates an empty database beside another one, and returns its URL.
func databaseWith(t *testing.T, beside *pgtest.Database, encoding string) string {
	name := beside.Name + "_" + strings.ToLower(encoding)
	const create = "create database %s owner %s encoding '%s' locale 'C' template template0"
	beside.Administer(t, fmt.Sprintf(create, name, pgtest.Role, encoding))
	t.Cleanup(func() { beside.Administer(t, "drop database "+name+" with (force)") })

	address, err := url.Parse(beside.URL)
	require.NoError(t, err)
	address.Path = name
	return address.String()
}

// runTools runs a pipeline of the PostgreSQL programs that belong to the test server.
func runTools(t *testing.T, pipeline string, environ ...string) (string, error) {
	dir, _, err := local.FindPrograms(t.Context())
	require.NoError(t, err)

	command := exec.CommandContext(t.Context(), "bash", "-o", "pipefail", "-c", pipeline)
	command.Env = append(environ, "PATH="+dir+":"+os.Getenv("PATH"))
	output, err := command.CombinedOutput()
	return string(output), err
}

func TestANewInstallationNeedsUTF8(t *testing.T) {
	t.Parallel()
	utf8 := pgtest.New(t, pgtest.Empty())
	latin1 := databaseWith(t, utf8, "LATIN1")

	for address, remedy := range map[string]string{
		latin1:                               "ENCODING 'UTF8'",
		latin1 + "&client_encoding=UTF8":     "ENCODING 'UTF8'",
		utf8.URL + "&client_encoding=LATIN1": "client_encoding=UTF8",
	} {
		_, err := engine.Open(t.Context(), engine.Config{DatabaseURL: address})
		require.ErrorContains(t, err, remedy)
		_, err = engine.Migrate(t.Context(), address)
		require.ErrorContains(t, err, remedy)
	}

	for _, command := range [][]string{{"serve", "--listen=127.0.0.1:0"}, {"migrate", "up"}} {
		process := testkit.StartProcess(t, []string{"WAGGLE_DATABASE_URL=" + latin1}, nil, command...)
		process.Log.Await(t, "ENCODING 'UTF8'")
		<-process.Done
	}

	migration, err := schema.OpenMigration(t.Context(), utf8.URL, schema.Options{Build: "test"})
	require.NoError(t, err)
	defer migration.Close(t.Context())
	script, err := migration.Script(t.Context(), 0)
	require.NoError(t, err)
	file := t.TempDir() + "/create.sql"
	require.NoError(t, os.WriteFile(file, []byte(script), 0o600))
	output, err := runTools(t, `psql -f "$FILE" "$URL"`, "FILE="+file, "URL="+latin1)
	require.Error(t, err)
	require.Contains(t, output, "waggle needs a UTF8 database")
}

func withEngine(t *testing.T, address string, use func(*client.Client)) {
	e, err := engine.Open(t.Context(), engine.Config{DatabaseURL: address})
	require.NoError(t, err)
	defer func() { require.NoError(t, e.Close(context.Background())) }()
	use(e.Client())
}

// adviceOfDoctor returns the command in doctor's remedy.
func adviceOfDoctor(t *testing.T, address string) string {
	config := doctor.Config{LookAtDatabase: true, DatabaseURL: address, DirectURL: address}
	report, err := doctor.Examine(t.Context(), config)
	require.NoError(t, err)

	at := slices.IndexFunc(report.Findings, func(f doctor.Finding) bool { return f.Name == "encoding-incomplete" })
	require.GreaterOrEqual(t, at, 0, "%v", report.Findings)
	require.Equal(t, doctor.Warning, report.Findings[at].Severity)
	return regexp.MustCompile("`(.*)`").FindStringSubmatch(report.Findings[at].Remedy)[1]
}

func TestAnOlderInstallationWorksAndMovesAsDoctorAdvises(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ server, client, name string }{
		{"LATIN1", "LATIN1", "café-注文"},
		{"UTF8", "LATIN1", "café-注文"},
		{"LATIN1", "UTF8", "café"},
	} {
		t.Run(test.client+" on "+test.server, func(t *testing.T) {
			if test.server != test.client {
				longtest.Require(t)
			}
			t.Parallel()
			template := pgtest.New(t, pgtest.Finalized())
			old := databaseWith(t, template, test.server)
			output, err := runTools(t, `pg_dump --schema=waggle "$FROM" | psql "$TO"`, "FROM="+template.URL, "TO="+old)
			require.NoError(t, err, output)
			old += "&client_encoding=" + test.client

			request := client.PopRequest{
				Queue:     test.name,
				Partition: test.name,
				Group:     test.name,
				Mode:      "all",
				Batch:     1,
			}
			request.AutoAck = true
			requireNext := func(c *client.Client, want string) {
				popped, err := c.Pop(t.Context(), request)
				require.NoError(t, err)
				require.NotNil(t, popped)
				require.Equal(t, want, string(popped.Messages[0].Data))
			}
			withEngine(t, old, func(c *client.Client) {
				stream := client.NewStream[string](c, test.name, client.WithPartition(test.name))
				require.NoError(t, stream.Send(t.Context(), "first"))
				require.NoError(t, stream.Send(t.Context(), "é"))
				requireNext(c, `"first"`)
			})

			moved := pgtest.New(t, pgtest.Empty()).URL
			output, err = runTools(t, adviceOfDoctor(t, old), "OLD_URL="+old, "NEW_URL="+moved)
			require.NoError(t, err, output)
			withEngine(t, moved, func(c *client.Client) { requireNext(c, `"é"`) })
		})
	}
}
