package argument

import (
	"encoding/json"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEqualValuesShareAHash(t *testing.T) {
	groups := [][]string{
		{`{"c":"a"}`, ` { "x":{"c":1}, "\u0063" : "\u0061" } `, `{"c":"b","c":"a"}`},
		{`{"c":7}`, `{"c":7.0}`, `{"c":"7"}`, `{"c":70e-1}`},
		{`{"c":9007199254740992}`},
		{`{"c":9007199254740993}`},
		{`{"c":{"a":1,"b":[2]}}`, `{"c":{"b":[ 2 ],"a":1}}`},
		{`{"c":null}`, `{}`, `{"x":{"c":1}}`, `["c",1]`, `"c"`, ``, "\xff", `{"c":`},
	}

	seen := map[uint64]bool{}
	for _, payloads := range groups {
		hash := Hash([]byte(payloads[0]), "c", "")
		require.False(t, seen[hash], payloads[0])
		seen[hash] = true
		for _, payload := range payloads {
			require.Equal(t, hash, Hash([]byte(payload), "c", ""), payload)
		}
	}
}

func TestStoredHashesDoNotChange(t *testing.T) {
	require.Equal(t, uint64(0xd24ec4f1a98c6e5b), Hash([]byte(`{"c":"a"}`), "c", ""))
}

func TestOtherMembersAndTheLayoutDoNotMatter(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		value := randomValue(random, 3)
		compact, err := json.Marshal(map[string]any{"c": value})
		require.NoError(t, err)
		crowded := map[string]any{"a": randomValue(random, 3), "c": value, "d": randomValue(random, 3)}
		indented, err := json.MarshalIndent(crowded, " ", "\t")
		require.NoError(t, err)
		require.Equal(t, Hash(compact, "c", ""), Hash(indented, "c", ""), string(indented))
	}
}

func randomValue(random *rand.Rand, depth int) any {
	switch random.IntN(3 + min(depth, 2)) {
	case 0:
		return random.Int64()
	case 1:
		return string(rune(random.IntN(0x2100)))
	case 2:
		return random.NormFloat64()
	case 3:
		return []any{randomValue(random, depth-1), nil}
	default:
		return map[string]any{"c": randomValue(random, depth-1), "b": true}
	}
}

func FuzzHash(f *testing.F) {
	f.Add([]byte(`{"c":{"b":1.0,"a":"\ud800"},"d":[]}`), "c")
	f.Fuzz(func(t *testing.T, payload []byte, name string) {
		before := string(payload)
		hash := Hash(payload, name, "")
		require.Equal(t, before, string(payload), "payloads are shared")
		require.Equal(t, hash, Hash(append([]byte(" "), payload...), name, ""))
	})
}

func TestOnlyAMissingArgumentHasTheDefault(t *testing.T) {
	acme := Hash([]byte(`{"c":"acme"}`), "c", `"other"`)
	require.Equal(t, acme, Hash([]byte(`{"x":1}`), "c", `"\u0061cme"`))
	require.Equal(t, acme, HashText([]byte("acme")))
	require.NotEqual(t, acme, Hash([]byte(`{"c":null}`), "c", `"acme"`))
}

func TestAKeyHidesHashesAndTexts(t *testing.T) {
	key, err := NewKey(make([]byte, 64))
	require.NoError(t, err)
	other, err := NewKey(NewSecret())
	require.NoError(t, err)

	require.Equal(t, uint64(0xdc95c078a2408989), key.Hide(0), "stored hashes do not change")
	require.NotEqual(t, key.Hide(7), other.Hide(7))

	text, err := key.Open(key.Seal([]byte("acme")))
	require.NoError(t, err)
	require.Equal(t, "acme", string(text))
	_, err = other.Open(key.Seal(text))
	require.Error(t, err)
}
