package pgconnect

import (
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"
)

// tcpUserTimeout is TCP_USER_TIMEOUT of linux/tcp.h, which package syscall does not name.
const tcpUserTimeout = 0x12

// SetUserTimeout has the kernel give a connection up when what was sent stays unacknowledged for that long.
func SetUserTimeout(raw syscall.RawConn, limit time.Duration) error {
	var failure error
	err := raw.Control(func(fd uintptr) {
		failure = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(limit.Milliseconds()))
	})
	if err == nil {
		err = failure
	}
	if err != nil {
		return fmt.Errorf("set tcp user timeout: %w", err)
	}
	return nil
}

// isOpenAndQuiet reports whether a connection has neither unread data, nor an error, nor been closed by its peer.
func isOpenAndQuiet(conn net.Conn) bool {
	system, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := system.SyscallConn()
	if err != nil {
		return false
	}

	var failure error
	err = raw.Control(func(fd uintptr) {
		_, _, failure = syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
	})
	return err == nil && errors.Is(failure, syscall.EAGAIN)
}
