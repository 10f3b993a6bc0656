package node_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/pg/pgtest"
)

// A role that may do more makes the tables with what `migrate up --print` says, and brokers then live with no right but to
// use them, whether they are told to leave the schema alone or find nothing to do.
func TestBrokersNeedNoRightButTheirTables(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Empty())
	super := testkit.ConnectTo(t, database.SuperURL)
	var printed bytes.Buffer
	p := testkit.StartProcess(
		t,
		[]string{"WAGGLE_DATABASE_URL=" + database.SuperURL},
		&printed,
		"migrate",
		"up",
		"--print",
	)
	require.Zero(t, p.ExitCode(t, testkit.Timeout), p.Log)
	for range 2 { // it may be run again
		psql := exec.Command("psql", "--no-psqlrc", "--quiet", database.SuperURL)
		psql.Stdin = strings.NewReader(printed.String())
		output, err := psql.CombinedOutput()
		require.NoError(t, err, "%s", output)
	}
	role := strings.ReplaceAll(database.Name, "-", "_") + "_low"
	for _, statement := range []string{
		"create role %s login password 'low'",
		"grant usage on schema waggle to %s",
		"grant select, insert, update, delete, truncate on all tables in schema waggle to %s",
		"grant usage on all sequences in schema waggle to %s",
	} {
		_, err := super.Exec(t.Context(), fmt.Sprintf(statement, role))
		require.NoError(t, err)
	}
	t.Cleanup(func() {
		_, err := super.Exec(context.Background(), fmt.Sprintf("drop owned by %s; drop role %s", role, role))
		require.NoError(t, err)
	})
	low, err := url.Parse(database.URL)
	require.NoError(t, err)
	low.User = url.UserPassword(role, "low")
	again := testkit.StartProcess(t, []string{"WAGGLE_DATABASE_URL=" + low.String()}, &printed, "migrate", "check")
	require.Zero(t, again.ExitCode(t, testkit.Timeout), again.Log)

	c := testkit.StartCluster(t, low.String(), 1, "WAGGLE_APPLY_SCHEMA=0")
	c = append(c, testkit.StartCluster(t, low.String(), 1, "WAGGLE_NAME=broker-2")...)
	w := ledger.Start(t, "orders", c.URLs(), 2, 2)
	c.AwaitLeader(t, c[0], 0)
	testkit.Eventually(t, "the leader says which index it may not build", func() bool {
		return strings.Contains(c[0].Log.String()+c[1].Log.String(), "WG0060")
	})
	pusher := testkit.NewClient(t, c[0].URL)
	results, err := pusher.Push(t.Context(), []client.Item{{Queue: "other", Partition: "p"}})
	require.NoError(t, err)
	require.Equal(t, client.Queued, results[0].Status)
	require.Equal(
		t,
		http.StatusOK,
		testkit.Call(t, http.MethodDelete, c[1].URL+"/api/v1/resources/queues/other", "").Status,
	)
	w.Finish(t, true)
}

// A broker does not run on tables that are not as it needs them, nor on what another program made.
func TestABrokerLeavesAloneWhatItDoesNotKnow(t *testing.T) {
	t.Parallel()
	damaged, foreign := pgtest.New(t), pgtest.New(t, pgtest.Empty())
	_, err := testkit.ConnectTo(t, damaged.SuperURL).Exec(t.Context(), "alter table waggle.cursor drop column attempt")
	require.NoError(t, err)
	_, err = testkit.ConnectTo(t, foreign.URL).
		Exec(t.Context(), "create schema waggle; create table waggle.bees (n int)")
	require.NoError(t, err)
	at := func(database string) []string {
		return []string{"--listen", testkit.FreeAddress(t), "--mesh-listen", "127.0.0.1:0", "--database-url", database}
	}
	requireRefusal(t, exitGate, 1, []string{"WG0054", "column cursor.attempt is missing", "waggle migrate check"}, nil, at(damaged.URL)...)
	for _, apply := range []string{"1", "0"} {
		requireRefusal(t, exitGate, 1, []string{"WG0055", `it contains "bees"`}, []string{"QUEEN_APPLY_SCHEMA=" + apply}, at(foreign.URL)...)
	}
	var script bytes.Buffer
	p := testkit.StartProcess(t, []string{"WAGGLE_DATABASE_URL=" + damaged.URL}, &script, "migrate", "check")
	require.Equal(t, exitGate, p.ExitCode(t, testkit.Timeout))
	require.Contains(t, script.String(), "\nalter table waggle.\"cursor\" add column \"attempt\" integer default 0 not null;\n")
}
