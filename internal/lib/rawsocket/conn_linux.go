//go:build !race

package rawsocket

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// maxRaw is the most that one call copies. The goroutine cannot be preempted meanwhile.
const maxRaw = 256 << 10

// Conn returns a connection with all the methods of a *net.TCPConn. Other connections are returned as they are.
func Conn(inner net.Conn) net.Conn {
	tcp, ok := inner.(*net.TCPConn)
	if !ok {
		return inner
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return inner
	}
	return &conn{TCPConn: tcp, raw: raw}
}

type conn struct {
	*net.TCPConn
	raw syscall.RawConn
}

// Read implements net.Conn.
func (c *conn) Read(buffer []byte) (int, error) {
	if len(buffer) == 0 {
		return c.TCPConn.Read(buffer)
	}

	var n int
	var errno syscall.Errno
	err := c.raw.Read(func(fd uintptr) bool {
		n, errno = transfer(syscall.SYS_READ, fd, buffer)
		return errno != syscall.EAGAIN
	})

	if err != nil || errno != 0 {
		return 0, c.failure("read", err, errno)
	}
	if n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

// Write implements net.Conn.
func (c *conn) Write(data []byte) (int, error) {
	if len(data) == 0 || len(data) > maxRaw {
		return c.TCPConn.Write(data)
	}

	var written int
	var errno syscall.Errno
	err := c.raw.Write(func(fd uintptr) bool {
		for written < len(data) {
			var n int
			n, errno = transfer(syscall.SYS_WRITE, fd, data[written:])
			if errno != 0 {
				return errno != syscall.EAGAIN
			}
			written += n
		}
		return true
	})

	if err != nil || errno != 0 {
		return written, c.failure("write", err, errno)
	}
	return written, nil
}

// transfer makes one read or write of data, which is not empty.
func transfer(call, fd uintptr, data []byte) (int, syscall.Errno) {
	size := uintptr(min(len(data), maxRaw))
	for {
		n, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(&data[0])), size)
		if errno != syscall.EINTR {
			return int(n), errno
		}
	}
}

// failure returns the error that package net would, from that of the wait or else that of the call.
func (c *conn) failure(operation string, waitErr error, errno syscall.Errno) error {
	cause := os.NewSyscallError(operation, errno)
	if wait, ok := errors.AsType[*net.OpError](waitErr); ok {
		cause = wait.Err
	}
	return &net.OpError{Op: operation, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: cause}
}
