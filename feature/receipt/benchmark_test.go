package receipt_test

import (
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"testing"

	"waggle/internal/domain/discoverywire"
	"waggle/internal/testkit"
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

	for _, each := range []struct {
		name, path, format string
		keys               int
	}{
		{"put", kvPath, `[{"op":"put","ns":"n","key":"%d","value":%s,"forever":true}]`, 10_000},
		{"transaction", transactionPath, `{"operations":[{"type":"push","queue":"q","partition":"%d","payload":%s}]}`, 64},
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
