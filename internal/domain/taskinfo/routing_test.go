package taskinfo

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASetHasExactlyItsTasks(t *testing.T) {
	require.Equal(t, "rNUy2J", Digest("resize"), "the SDKs compute the same")
	require.True(t, Set("").Has(Digest("any")))

	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		var names []string
		var digests string
		members := map[string]bool{}
		for range 1 + random.IntN(40) {
			name := fmt.Sprint("task", random.IntN(60))
			names, digests, members[name] = append(names, name), digests+Digest(name), true
		}

		set, err := ParseSet(digests)
		require.NoError(t, err)
		require.Equal(t, SetOf(names...), set)
		for i := range 60 {
			name := fmt.Sprint("task", i)
			require.Equal(t, members[name], set.Has(Digest(name)))
		}
	}
}

func TestABadSetIsRefused(t *testing.T) {
	for _, text := range []string{"", "abcde", "abcde!", "abcdé", strings.Repeat("abcdef", MaxTasks+1)} {
		_, err := ParseSet(text)
		require.Error(t, err, text)
	}
}

func FuzzParseSet(f *testing.F) {
	f.Add("rNUy2J------")
	f.Fuzz(func(t *testing.T, text string) {
		if set, err := ParseSet(text); err == nil {
			require.True(t, set.Has(text[:DigestLength]))
		}
	})
}

func TestOnlyTheNamesThatSendersUseHaveAnOwner(t *testing.T) {
	require.Equal(t, "a:1", OwnerOf(Partition("a:1")))
	require.Equal(t, "a.b", OwnerOf(ValuePartition("a.b", ValuePartitions-1)))
	shared := []string{"Default", "task", "task:", "tasks:a", "task.64:a", "task.01:a", "task.:a", "task:a b"}
	for _, name := range shared {
		require.Empty(t, OwnerOf(name), name)
	}
}

func TestABadLimitNamesItsField(t *testing.T) {
	require.NoError(t, Limit{Concurrency: MaxConcurrency, Rate: MinRate, By: "customer"}.Check())
	for field, limits := range map[string][]Limit{
		"concurrency": {{}, {By: "a"}, {Concurrency: -1}, {Concurrency: MaxConcurrency + 1}},
		"rate":        {{Rate: -1}, {Rate: MinRate / 2}, {Rate: MaxRate + 1}, {Rate: math.NaN()}},
		"by":          {{Rate: 1, By: "\n"}, {Rate: 1, By: strings.Repeat("a", MaxNameBytes+1)}},
	} {
		for _, limit := range limits {
			require.Regexp(t, "^"+field, limit.Check())
		}
	}
}
