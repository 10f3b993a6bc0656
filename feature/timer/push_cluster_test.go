package timer_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/fault"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestPushCommandReadsDelaysFromFields(t *testing.T) {
	s := testkit.NewShell(t)
	c := testkit.NewClient(t, s.URL)

	const lines = `{"delayMs":0}` + "\n" + `{"delayMs":"soon"}` + "\n" + `{"delayMs":1e12}` + "\n{}\n"
	output := s.Run(1, lines, "push q --delay-by delayMs --source a")
	require.Contains(t, output, "stored 1, duplicates 0, refused 3")
	require.Contains(t, output, `line 2 refused: delay field "delayMs" must be a number`)
	require.Len(t, testkit.FiredMessages(t, c, "q"), 1)
	require.Contains(t, s.Run(1, lines, "push q --delay-by delayMs --source a"), "stored 0, duplicates 1")

	at := time.Now().Add(time.Hour).Truncate(time.Second)
	s.Write("later.csv", "name,deliverAt\nann,"+at.Format(time.RFC3339)+"\nbob,2999-01-01\n")
	require.Contains(t, s.Run(1, "", "push later later.csv --at-by deliverAt"), "stored 1, duplicates 0, refused 1")
	page, err := c.ListTimers(t.Context(), "later", "", 0)
	require.NoError(t, err)
	require.WithinDuration(t, at, page.Rows[0].DeliverAt, 0)
}

func TestADelayedPushIsNeverSpooled(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	database := pgtest.New(t, pgtest.On(server), pgtest.Finalized())
	member := testkit.StartCluster(t, database.URL, 1, "WAGGLE_SPOOL_DIR="+t.TempDir())[0]
	c := testkit.NewClient(t, member.URL)

	late := client.Item{Queue: "q", TransactionID: "late", Payload: []byte("2"), Delay: time.Millisecond}
	pushInOutage := func() {
		t.Helper()
		began := time.Now()
		results, err := c.Push(t.Context(), []client.Item{late, {Queue: "q", Payload: []byte("1")}})
		t.Logf("failed after %v: %v", time.Since(began), err)
		require.ErrorIs(t, err, client.ErrUnavailable)
		require.Equal(t, fault.DatabaseUnreachable, results[0].Cause.Reason)
		require.Equal(t, client.Buffered, results[1].Status)
	}

	_, err := c.Push(t.Context(), []client.Item{{Queue: "q", Payload: []byte("0"), Delay: time.Millisecond}})
	require.NoError(t, err)
	server.Stop()
	pushInOutage()

	member.Kill()
	member.Launch(t)
	member.Log.Await(t, "accepting pushes into the spool")
	pushInOutage()

	stream := client.NewStream[int](c, "q", client.WithPartition("Default"))
	sent := make(chan error, 1)
	go func() { sent <- stream.SendItems(t.Context(), late) }()
	require.NoError(t, stream.Send(t.Context(), 1), "it does not wait behind the delayed message")

	server.Start()
	require.NoError(t, <-sent)
	var payloads []string
	for _, m := range testkit.ReceiveMessages(t, c, "q", 5) {
		payloads = append(payloads, string(m.Data))
	}
	require.ElementsMatch(t, []string{"0", "1", "1", "1", "2"}, payloads)
}
