//go:build !linux || race

package rawsocket

import "net"

// Conn returns the connection as it is.
func Conn(inner net.Conn) net.Conn { return inner }
