package store

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/taskinfo"
)

func TestRoutesAndBalancesAreReadAsTheyWereWritten(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	balances := map[Route]Balance{}
	for range 200 {
		route := Route{Known: true, Task: strings.Repeat("t", random.IntN(taskinfo.MaxNameBytes+1))}
		if random.IntN(2) == 0 {
			route.By, route.Value = 1+random.Uint64N(1<<63), random.Uint64()
		}
		require.Equal(t, route, routeOf(route.columns()))
		balances[route] = Balance{Tokens: random.Float64(), At: 7}
	}
	require.Zero(t, routeOf(Route{}.columns()))

	encoded := encodeBalances(balances)
	decoded, err := decodeBalances(encoded, 7)
	require.NoError(t, err)
	require.Equal(t, balances, decoded)

	_, err = decodeBalances(encoded[:len(encoded)-1], 7)
	require.ErrorIs(t, err, errCorruptBalances)
}

func FuzzDecodeBalances(f *testing.F) {
	f.Add(encodeBalances(map[Route]Balance{{Known: true, Task: "a"}: {Tokens: 1}}))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		if balances, err := decodeBalances(encoded, 0); err == nil {
			require.LessOrEqual(t, len(encodeBalances(balances)), len(encoded))
		}
	})
}
