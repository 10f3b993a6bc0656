package kafkatest

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/internal/testkit"
)

// AwaitLeaders returns when each of these brokers spreads partitions over at least as many. A broker that has just
// started is in Metadata before it leads, but not in DescribeCluster.
func AwaitLeaders(t testing.TB, addresses ...string) {
	t.Helper()
	for _, address := range addresses {
		conn := Dial(t, address)
		testkit.Eventually(t, "every broker leads partitions", func() bool {
			testkit.BackOff(t.Context())
			response := Do[*kmsg.DescribeClusterResponse](conn, kmsg.NewPtrDescribeClusterRequest())
			return len(response.Brokers) >= len(addresses)
		})
		_ = conn.Close() // it has nothing left to send
	}
}
