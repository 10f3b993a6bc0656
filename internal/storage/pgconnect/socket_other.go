//go:build !linux

package pgconnect

import (
	"net"
	"syscall"
	"time"
)

// SetUserTimeout does nothing where the kernel has no such option: keepalives and the trust window remain.
func SetUserTimeout(syscall.RawConn, time.Duration) error { return nil }

// isOpenAndQuiet cannot tell on this system.
func isOpenAndQuiet(net.Conn) bool { return false }
