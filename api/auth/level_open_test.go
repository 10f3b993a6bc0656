package auth

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyWritersActOnOpenMessages(t *testing.T) {
	t.Parallel()
	const messages = "/api/v1/consumer-groups/g/queues/q/messages"

	require.Equal(t, ReadOnly, LevelOf(http.MethodGet, messages))
	require.Equal(t, ReadWrite, LevelOf(http.MethodPost, messages+"/retry"))
	require.Equal(t, ReadWrite, LevelOf(http.MethodPost, messages+"/dead-letter"))
}
