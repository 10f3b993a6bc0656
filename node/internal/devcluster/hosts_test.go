package devcluster

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDevAllowsLoopbackAndListedHosts(t *testing.T) {
	require.Equal(t, "WAGGLE_ALLOWED_HOSTS=localhost,*.localhost,bench", allowedHosts([]string{"PORT=1"}))
	require.Equal(t, "WAGGLE_ALLOWED_HOSTS=localhost,*.localhost,bench,a,b",
		allowedHosts([]string{"WAGGLE_ALLOWED_HOSTS=a,b"}))
}
