package kv_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

func BenchmarkKeyValuePut(b *testing.B) {
	database := testkit.DurableDatabase(b)
	c, conns := testkit.NewClient(
		b,
		testkit.StartCluster(b, database.URL, 3).URLs()...,
	), testkit.Connections(
		b,
		database.URL,
		16,
	)
	_, err := conns[0].Exec(b.Context(), `create table waggle.bare (key text primary key, value bytea)`)
	require.NoError(b, err)
	for b.Loop() {
		bare := testkit.CallsPerSecond(b, len(conns), func(worker int) error {
			_, err := conns[worker].Exec(
				b.Context(),
				`insert into waggle.bare values ($1, $2) on conflict (key) do update set value = $2`,
				fmt.Sprint(rand.IntN(10_000)),
				testkit.BenchmarkPayload,
			)
			return err
		})
		puts := testkit.CallsPerSecond(b, len(conns), func(int) error {
			_, err := c.KV(b.Context(), client.KVPut("n", fmt.Sprint(rand.IntN(10_000)), testkit.BenchmarkPayload))
			return err
		})
		b.ReportMetric(puts, "puts/s")
		b.ReportMetric(puts/bare, "of-upsert")
	}
}
