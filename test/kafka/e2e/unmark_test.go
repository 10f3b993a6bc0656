package e2e_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/internal/testkit"
)

func TestUnmarkOverHTTPAndOnTheCommandLine(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	shell := testkit.Shell{T: t, URL: c.brokers[0].URL, Dir: t.TempDir()}
	c.createTopic(t, "orders", 4)

	require.Contains(t, shell.Run(1, "", "queue configure orders keyPartitions=2"), "waggle queue unmark")
	require.Contains(t, shell.Run(0, "", "queue unmark orders"), "removed the Kafka mark")
	require.JSONEq(t, `{"unmarked":false}`, shell.Stdout("queue unmark orders --json"))
	shell.Run(0, "", "queue configure orders keyPartitions=2")
	require.Contains(t, shell.Run(1, "", "queue unmark missing"), "not found")

	c.produce(t, &kgo.Record{Topic: "orders", Value: []byte("1")})
	refusal := testkit.Call(t, "POST", shell.URL+"/api/v1/unmark", `{"queue":"orders"}`)
	require.Equal(t, 409, refusal.Status)
	require.Contains(t, refusal.Body, `"topic_in_use"`)
	require.Contains(t, shell.Run(1, "", "queue unmark orders"), "Kafka producer")
}
