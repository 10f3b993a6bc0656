//go:build !linux

package pgconnect

import (
	"syscall"
	"time"
)

// SetUserTimeout does nothing where the kernel has no such option: keepalives and the trust window remain.
func SetUserTimeout(syscall.RawConn, time.Duration) error { return nil }
