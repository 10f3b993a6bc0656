package porttest

import (
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

// A second lock on the same file fails in the same way in one process as in two.
func TestAFreeAddressStaysReserved(t *testing.T) {
	address := netip.MustParseAddrPort(Address(t))
	require.False(t, reservePort(t, int(address.Port())))
}

func TestAPortWithAListenerIsInUse(t *testing.T) {
	port := Port(t)
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	require.NoError(t, err)
	require.False(t, isUnused(t, port))

	require.NoError(t, listener.Close())
	require.True(t, isUnused(t, port))
}
