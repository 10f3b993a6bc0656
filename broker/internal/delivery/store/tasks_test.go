package store

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/taskinfo"
)

func TestRoutesAndUsageAreReadAsTheyWereWritten(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	balances, waiters := map[Gate]Balance{}, map[Gate][]Waiter{}
	for range 200 {
		route := Route{Known: true, Task: strings.Repeat("t", random.IntN(taskinfo.MaxNameBytes+1))}
		for i := range random.IntN(taskinfo.MaxLimits + 1) {
			by, value := random.Uint64(), random.Uint64()
			route = route.WithArgument(by, value)
			gotBy, gotValue := route.Argument(i)
			require.Equal(t, []uint64{by, value}, []uint64{gotBy, gotValue})
		}
		require.Equal(t, route, routeOf(route.columns()))

		gate := Gate{Limit: route.Task, Value: random.Uint64N(2) * random.Uint64()}
		balances[gate] = Balance{Tokens: random.Float64(), At: 7, FullAt: 8, By: random.Uint64()}
		waiters[gate] = nil
		for priority := range uint8(random.IntN(3)) {
			w := Waiter{Task: route.Task, Priority: priority, Since: random.Int64(), Partition: random.Int64()}
			waiters[gate] = append(waiters[gate], w)
		}
	}
	require.Zero(t, routeOf(Route{}.columns()))

	encoded := encodeBalances(balances)
	decoded, err := decodeBalances(encoded, 7, 8)
	require.NoError(t, err)
	require.Equal(t, balances, decoded)
	_, err = decodeBalances(encoded[:len(encoded)-1], 7, 8)
	require.ErrorIs(t, err, errCorruptUsage)

	encoded = encodeWaiters(waiters)
	lists, err := decodeWaiters(encoded)
	require.NoError(t, err)
	require.Equal(t, waiters, lists)
	_, err = decodeWaiters(encoded[:len(encoded)-1])
	require.ErrorIs(t, err, errCorruptUsage)
}

func FuzzDecodeBalances(f *testing.F) {
	f.Add(encodeBalances(map[Gate]Balance{{Limit: "a"}: {Tokens: 1}}))
	f.Add(encodeWaiters(map[Gate][]Waiter{{Limit: "a"}: {{Task: "b"}}}))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		if balances, err := decodeBalances(encoded, 0, 0); err == nil {
			require.LessOrEqual(t, len(encodeBalances(balances)), len(encoded))
		}
		if waiters, err := decodeWaiters(encoded); err == nil {
			require.LessOrEqual(t, len(encodeWaiters(waiters)), len(encoded))
		}
	})
}
