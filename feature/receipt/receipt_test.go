package receipt

import (
	"math/rand/v2"
	"regexp"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

var wellFormed = regexp.MustCompile(`\A[A-Za-z0-9_-]{16,64}\z`)

// checkID requires that an ID is accepted exactly if the protocol allows it, and that it alone opens its response.
func checkID(t *testing.T, id string, response []byte) {
	r, err := New(uuid.Nil, "ann", id)
	if !wellFormed.MatchString(id) {
		require.ErrorIs(t, err, ErrMalformed, "%q", id)
		return
	}
	require.NoError(t, err, "%q", id)

	sealed := r.Seal(response)
	require.NotEmpty(t, sealed.Value, "it would be a tombstone")
	again, err := New(uuid.Nil, "ann", id)
	require.NoError(t, err)
	opened, err := again.open(sealed.Value)
	require.NoError(t, err)
	require.Equal(t, string(response), string(opened))

	other, err := New(uuid.Nil, "ann", "the-ID-of-another-request")
	require.NoError(t, err)
	if other.name != r.name {
		_, err = other.open(sealed.Value)
		require.Error(t, err)
	}
}

func TestOnlyAWellFormedIDIsAccepted(t *testing.T) {
	t.Parallel()
	const allowed = "azAZ09-_"
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		id := make([]byte, random.IntN(70))
		for i := range id {
			id[i] = allowed[random.IntN(len(allowed))]
		}
		if len(id) > 0 && random.IntN(2) == 0 {
			id[random.IntN(len(id))] = byte(random.IntN(256))
		}
		checkID(t, string(id), id)
	}
}

func FuzzID(f *testing.F) {
	f.Add("0123456789abcdef", []byte(`{"results":[]}`))
	f.Add("0123456789abcdé", []byte{})
	f.Fuzz(checkID)
}

// Brokers of different releases read each other's receipts.
func TestTheNameOfAReceiptNeverChanges(t *testing.T) {
	t.Parallel()
	r, err := New(uuid.Max, "ann", "0123456789abcdef")
	require.NoError(t, err)
	require.Equal(t, "vLDtLCcNEb0GKcuJYwo2sCrr", r.name)
}
