package testkit

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

// A second lock on the same file fails in the same way in one process as in two.
func TestAFreeAddressStaysReserved(t *testing.T) {
	address := netip.MustParseAddrPort(FreeAddress(t))
	require.False(t, reservePort(t, int(address.Port())))
}
