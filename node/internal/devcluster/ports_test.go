package devcluster

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPickedPortsDifferAndAreNotTheKernels(t *testing.T) {
	t.Parallel()
	const firstOfLinux = 32768
	d := &Cluster{}

	seen := map[int]bool{}
	for range 400 {
		port := d.pickPort()
		require.Less(t, port, firstOfLinux)
		require.False(t, seen[port], "port %d was picked twice", port)
		seen[port] = true
	}
}
