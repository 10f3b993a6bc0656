package kafka

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime/debug"
	"time"

	"go.uber.org/zap"
)

// closeReason says why a connection ended. It is a metric label.
type closeReason string

const (
	closedByClient       closeReason = "client"
	closedIdle           closeReason = "idle"
	closedShutdown       closeReason = "shutdown"
	closedByHandler      closeReason = "request_failed"
	closedAuthentication closeReason = "authentication"
	closedTooMany        closeReason = "too_many_connections"
	closedTLS            closeReason = "tls"
	closedMalformed      closeReason = "malformed"
	closedOversized      closeReason = "oversized"
	closedUnsupported    closeReason = "unsupported"
	closedSlow           closeReason = "slow"
	closedMemory         closeReason = "memory"
	closedPanic          closeReason = "panic"
)

var closeReasons = []closeReason{
	closedByClient, closedIdle, closedShutdown, closedByHandler, closedAuthentication, closedTooMany, closedTLS,
	closedMalformed, closedOversized, closedUnsupported, closedSlow, closedMemory, closedPanic,
}

// closeError is the cause of a connection's end.
type closeError struct {
	reason closeReason
	// detail is empty for an end that is normal or has been logged already.
	detail string
	// refused is set for closedUnsupported.
	refused *refusal
}

func (e *closeError) Error() string { return string(e.reason) + ": " + e.detail }

func closeFor(reason closeReason, format string, args ...any) error {
	return &closeError{reason: reason, detail: fmt.Sprintf(format, args...)}
}

// socketError classifies a failed read or write. expected names what did not happen in time.
func socketError(err error, expected string) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return closeFor(closedSlow, "timed out waiting for %s", expected)
	}
	return &closeError{reason: closedByClient}
}

// recoverPanic turns a panic into the end of this connection. It must be deferred directly.
func (c *conn) recoverPanic(err *error) {
	value := recover()
	if value == nil {
		return
	}

	*err = &closeError{reason: closedPanic}
	c.server.logs.panics.Do(func() {
		c.server.log.Error("kafka request failed unexpectedly", zap.String("code", "WG0904"),
			zap.String("panic", logText(fmt.Sprint(value))), zap.ByteString("stack", debug.Stack()))
	})
}

// stopReading ends the reader and the connection's long polls. Requests that have started still finish. Only the first
// cause counts.
func (c *conn) stopReading(cause error) {
	c.deadlineMu.Lock()
	defer c.deadlineMu.Unlock()

	if c.reading.Err() == nil {
		c.endReading(cause)
		_ = c.socket.SetReadDeadline(time.Unix(1, 0)) // fails only if the socket is closed
	}
}

// setReadDeadline does not undo stopReading.
func (c *conn) setReadDeadline(deadline time.Time) {
	c.deadlineMu.Lock()
	defer c.deadlineMu.Unlock()

	if c.reading.Err() == nil {
		_ = c.socket.SetReadDeadline(deadline) // the next read reports a closed socket
	}
}

// halfCloser is a TCP connection.
type halfCloser interface {
	net.Conn
	CloseWrite() error
}

// linger discards input until the client closes. Closing a socket with unread input resets the connection, and a reset
// destroys responses that the client has not received yet.
func (c *conn) linger() {
	deadline := c.lastResponse().Add(lingerTimeout)
	tcp, ok := c.socket.(halfCloser)
	if !ok || time.Now().After(deadline) {
		return
	}

	// The connection is ending, so errors change nothing.
	if secure, ok := c.stream.(*tls.Conn); ok {
		_ = secure.CloseWrite()
	}
	_ = tcp.CloseWrite()
	_ = tcp.SetReadDeadline(deadline)
	_, _ = io.Copy(io.Discard, tcp)
}

// reportClose counts the end of a connection, and logs it if it is abnormal.
func (s *Server) reportClose(host string, cause error) {
	closed, ok := errors.AsType[*closeError](cause)
	if !ok {
		closed = &closeError{reason: closedShutdown}
	}

	s.metrics.closes.WithLabelValues(string(closed.reason)).Inc()
	if closed.detail == "" {
		return
	}

	warn := func(client zap.Field) {
		s.log.Warn("kafka connection closed", zap.String("code", "WG0902"), zap.String("host", host), client,
			zap.String("reason", string(closed.reason)), zap.String("detail", logText(closed.detail)))
	}
	if closed.refused == nil {
		s.logs.closes[closed.reason].Do(func() { warn(zap.Skip()) })
	} else if s.logs.refusals.admit(*closed.refused, time.Now()) {
		warn(zap.String("client_id", closed.refused.clientID))
	}
}

func clientIsGone(err error) bool {
	closed, ok := errors.AsType[*closeError](err)
	return ok && closed.reason == closedByClient
}
