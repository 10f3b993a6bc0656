package archive_test

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/s3test"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func awaitError(t *testing.T, c *client.Client, name, text string) (found string) {
	t.Helper()
	testkit.Eventually(t, name+" reports "+text, func() bool {
		list, err := c.Admin().Connectors(t.Context())
		require.NoError(t, err)
		for _, connector := range list.Connectors {
			if connector.Name == name {
				found = connector.LastError
			}
		}
		return strings.Contains(found, text)
	})
	return found
}

func runCommand(t *testing.T, arguments ...string) {
	t.Helper()
	process := testkit.StartProcess(t, []string{s3test.NoMetadata}, io.Discard, arguments...)
	require.Zero(t, process.ExitCode(t, time.Minute), process.Log.String())
}

func TestAnArchiveRestoresItsQueue(t *testing.T) {
	t.Parallel()
	fake, database := s3test.NewFake(t), pgtest.New(t).URL
	file := testkit.ConnectorsFile(t, "destinations: {"+
		"gzip: {%[1]s, queue: orders, prefix: gzip, flushSeconds: 0.05}, "+
		"zstd: {%[1]s, queue: orders, prefix: zstd/, flushSeconds: 0.05, compression: zstd}}", s3test.Keys(fake.URL))
	url := testkit.StartCluster(t, database, 1, file, s3test.NoMetadata)[0].URL
	c := testkit.NewClient(t, url)

	exact := &client.Wire{
		Key: []byte{0xff}, Timestamp: new(int64(5)),
		Headers: []client.WireHeader{{Name: []byte("a"), Value: []byte{0}}, {Name: []byte("a")}},
	}
	items := []client.Item{
		{Payload: json.RawMessage(`{"price": 1.50}`), Key: "k", Headers: map[string]string{"a": "<"}, SchemaVersion: 3},
		{Bytes: []byte{0, 0xff, '\n'}, Wire: exact},
		{Payload: json.RawMessage(`"two\nlines"`), Wire: &client.Wire{Encoding: client.EncodingText}},
		{Payload: json.RawMessage("null"), Wire: &client.Wire{Encoding: client.EncodingNull}},
	}
	for i := range items {
		items[i].Queue, items[i].Partition = "orders", "../é 1"
	}
	_, err := c.Push(t.Context(), items)
	require.NoError(t, err)
	original := testkit.ReceiveMessages(t, c, "orders", len(items))
	testkit.Eventually(t, "both archives are written", func() bool { return len(fake.Objects()) == 2 })

	for name, body := range fake.Objects() {
		queue, _, _ := strings.Cut(name, "/")
		require.True(t, strings.HasPrefix(name, queue+"/default/orders/%2E.%2F%C3%A9%201/"), name)
		path := filepath.Join(t.TempDir(), filepath.Base(name))
		require.NoError(t, os.WriteFile(path, body, 0o600))
		runCommand(t, "push", queue, path, "--messages", "--url", url)

		for i, restored := range testkit.ReceiveMessages(t, c, queue, len(items)) {
			want, got := original[i].Item(""), restored.Item("")
			want.TransactionID, got.TransactionID = "", ""
			require.Equal(t, want, got)
			require.Equal(t, original[i].Partition, restored.Partition)
		}
	}
}

func TestTheLeaderRemovesOnlyTheRowsOfDeletedPartitions(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	c := testkit.NewClient(t, testkit.StartCluster(t, database, 1)[0].URL)
	_, err := c.Push(t.Context(), []client.Item{{Queue: "kept"}})
	require.NoError(t, err)

	conn := testkit.ConnectTo(t, database)
	testkit.RunSQL(t, conn, `insert into waggle.archive (partition_id, group_name)
		select id, 'kept' from waggle.partition union all select -1, 'deleted'`)
	testkit.Eventually(t, "the job runs", func() bool { return c.Admin().RunJob(t.Context(), "archives") == nil })
	testkit.AwaitSQL(t, conn, "array_agg(distinct group_name) = '{kept}' from waggle.archive")
}
