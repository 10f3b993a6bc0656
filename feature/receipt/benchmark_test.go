package receipt_test

import (
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/kv"
	"waggle/internal/domain/discoverywire"
	"waggle/internal/storage/sweep"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

// BenchmarkReceipts alternates between requests with and without an ID, from 16 callers to one broker.
func BenchmarkReceipts(b *testing.B) {
	const callers = 16
	m := testkit.StartCluster(b, testkit.DurableDatabase(b).URL, 1)[0]
	transport := &http.Transport{MaxIdleConnsPerHost: callers}
	defer transport.CloseIdleConnections()

	measure := func(path, format string, keys int, named bool) float64 {
		return testkit.CallsPerSecond(b, callers, func(int) error {
			var header []string
			if named {
				header = []string{discoverywire.RequestIDHeader, rand.Text()}
			}
			body := fmt.Sprintf(format, mathrand.IntN(keys), testkit.BenchmarkPayload)
			got, err := testkit.TryCallBy(b.Context(), &http.Client{Transport: transport},
				http.MethodPost, m.URL+path, body, header...)
			if err == nil && got.Status != http.StatusOK {
				return fmt.Errorf("status %d: %s", got.Status, got.Body)
			}
			return err
		})
	}

	const put = `[{"op":"put","ns":"n","key":"%d","value":%s,"forever":true}]`
	const push = `{"operations":[{"type":"push","queue":"q","partition":"%d","payload":%s}]}`
	for _, each := range []struct {
		name, path, format string
		keys               int
	}{
		{"put", kvPath, put, 10_000},
		{"transaction", transactionPath, push, 64},
	} {
		b.Run(each.name, func(b *testing.B) {
			measure(each.path, each.format, each.keys, false) // creates the keys and partitions
			var plain, named float64
			for b.Loop() {
				plain += measure(each.path, each.format, each.keys, false)
				named += measure(each.path, each.format, each.keys, true)
			}
			b.ReportMetric(plain/float64(b.N), "plain/s")
			b.ReportMetric(named/float64(b.N), "with-ID/s")
		})
	}
}

// BenchmarkExpiry has the receipts that expire between two runs of the leader's job, at 2,000 writes a second.
func BenchmarkExpiry(b *testing.B) {
	const rows = 600_000
	url := testkit.DurableDatabase(b).URL
	plane, conn := featuretest.Open(b, url, nil), testkit.ConnectTo(b, url)
	service := kv.New(plane.Env, 1)
	fenced, _ := plane.Lead(b)

	for b.Loop() {
		testkit.RunSQL(b, conn, `insert into waggle.kv (tenant, namespace, key, value, version, expires_at, updated_at)
			select $1, 'request IDs', left(md5(n::text), 24), repeat('x', 150)::bytea, 1,
				now() - interval '5 minutes' + n * interval '0.5 ms', now()
			from generate_series(1, $2::int) n`, uuid.New(), rows)

		began := time.Now()
		_, err := service.Namespaces(b.Context(), uuid.New())
		require.NoError(b, err)
		b.ReportMetric(float64(time.Since(began).Milliseconds()), "ms/namespaces")

		began = time.Now()
		ctx := sweep.WithPositions(b.Context())
		for more := true; more; {
			_, more, err = service.Expire(ctx, fenced)
			require.NoError(b, err)
		}
		b.ReportMetric(rows/time.Since(began).Seconds(), "deleted/s")
	}
}
