package node_test

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/fault"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestWriteFailuresAreReportedUntilRecovery(t *testing.T) {
	t.Parallel()
	for reason, test := range map[string]struct {
		breaks, repairs string
		long            bool
	}{
		fault.DatabaseReadOnly:        {"alter role %s set default_transaction_read_only = on", "alter role %s reset all", false},
		fault.DatabaseAuthentication:  {"alter role %s nologin", "alter role %s login", false},
		fault.DatabasePermission:      {"revoke all on waggle.segment, waggle.cursor, waggle.queue from %s", "grant all on all tables in schema waggle to %s", false},
		fault.DatabaseConnectionLimit: {"alter role %s connection limit 0", "alter role %s connection limit -1", true},
	} {
		t.Run(reason, func(t *testing.T) {
			if test.long {
				longtest.Require(t)
			}
			t.Parallel()
			database := pgtest.New(t)
			super := testkit.ConnectTo(t, database.SuperURL)
			exec := func(sql string) {
				_, err := super.Exec(context.Background(), fmt.Sprintf(sql, pgx.Identifier{database.Name}.Sanitize()))
				require.NoError(t, err)
			}
			exec(`create role %[1]s login password 'test'; grant usage on schema waggle to %[1]s;
				grant all on all tables in schema waggle to %[1]s; grant usage on all sequences in schema waggle to %[1]s`)
			t.Cleanup(func() { exec("drop owned by %[1]s; drop role %[1]s") })
			address, err := url.Parse(database.URL)
			require.NoError(t, err)
			address.User = url.UserPassword(database.Name, "test")
			base := testkit.StartCluster(t, address.String(), 1)[0].URL
			cl := testkit.NewClient(t, base)
			push := func() error {
				_, err := cl.Push(t.Context(), []client.Item{{Queue: "q"}})
				return err
			}
			require.NoError(t, push())
			leased, err := cl.Pop(t.Context(), client.PopRequest{Queue: "q"})
			require.NoError(t, err)

			exec(test.breaks)
			testkit.Eventually(t, "pushes report the reason", func() bool {
				_, err := super.Exec(t.Context(), "select pg_terminate_backend(pid) from pg_stat_activity where usename = $1", database.Name)
				require.NoError(t, err)
				return client.CauseOf(push()).Reason == reason
			})
			testkit.Eventually(t, "acks report the reason", func() bool {
				result, err := cl.Ack(t.Context(), "", leased.Completed()[0])
				return err != nil && result.Reason == reason
			})
			for _, request := range []struct{ method, path, body string }{
				{http.MethodGet, "/health", ""},
				{http.MethodGet, "/health/ready", ""},
				{http.MethodPost, "/api/v1/configure", `{"queue":"other","options":{}}`},
				{http.MethodPost, "/api/v1/transaction", `{"operations":[{"type":"push","items":[{"queue":"q","payload":1}]}]}`},
			} {
				if request.path == "/health/ready" && reason == fault.DatabaseConnectionLimit {
					continue // the broker stays ready
				}
				testkit.Eventually(t, request.path+" reports the reason", func() bool {
					return strings.Contains(
						testkit.Call(t, request.method, base+request.path, request.body).Body,
						`:"`+reason+`"`,
					)
				})
			}

			exec(test.repairs)
			took := testkit.Eventually(t, "the broker is ready and healthy", func() bool {
				return cl.Admin().Ready(t.Context()) == nil && cl.Admin().Health(t.Context())[0].Err == nil
			})
			t.Log("recovered in", took)
			testkit.Eventually(t, "pushes succeed", func() bool { return push() == nil })
		})
	}
}
