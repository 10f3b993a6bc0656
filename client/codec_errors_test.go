package client

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

var errQuoted = errors.New("the secret")

type unwritable struct{}

func (unwritable) MarshalJSON() ([]byte, error) { return nil, errQuoted }

func TestCodecErrorsWrapTheirCauseWithoutQuotingIt(t *testing.T) {
	t.Parallel()
	c, err := New(Config{URLs: []string{"http://127.0.0.1:1"}})
	require.NoError(t, err)

	_, sendErr := NewStream[unwritable](c, "q").Item(t.Context(), unwritable{})
	requestErr := c.sendJSON(t.Context(), call{}, unwritable{}, nil)
	for _, err := range []error{sendErr, requestErr} {
		require.ErrorIs(t, err, errQuoted)
		require.ErrorContains(t, err, "client.unwritable")
		require.NotContains(t, fmt.Sprintf("%+v", err), "secret")
	}

	for _, payload := range []string{`{"secret":"secret"}`, `{"secret":secret}`} {
		err := JSONCodec[map[string]int]{}.Decode([]byte(payload), new(map[string]int))
		require.Error(t, err)
		require.NotContains(t, err.Error(), "secret")
	}
}
