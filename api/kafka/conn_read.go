package kafka

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/decode"
	"waggle/api/kafka/memory"
	"waggle/internal/lib/fairshare"
)

const (
	// sizeBytes is the length prefix of a frame.
	sizeBytes = 4
	// fixedHeaderBytes is the request type, the version and the correlation ID.
	fixedHeaderBytes = 8
	// firstChunkBytes is what a large request gets before any of it has arrived, if memory is short.
	firstChunkBytes = 16 << 10
)

// read starts requests until the connection ends, and returns the cause.
func (c *conn) read(ctx context.Context, queue chan<- *started) error {
	if err := c.shakeHands(); err != nil {
		return err
	}

	for {
		if err := c.awaitCapacity(); err != nil {
			return err
		}
		if err := c.awaitRequest(); err != nil {
			return err
		}

		request := &started{hold: c.account.NewHold()}
		if err := c.startRequest(ctx, request); err != nil {
			request.ticket.Leave()
			request.hold.Release()
			return err
		}
		c.unfinished.Add(1)
		queue <- request

		if c.session.state == sessionFailed {
			return &closeError{reason: closedAuthentication}
		}
		if c.session.authenticated {
			c.setupDeadline = time.Time{}
		}
	}
}

func (c *conn) shakeHands() error {
	secure, ok := c.stream.(*tls.Conn)
	if !ok {
		return nil
	}

	ctx, cancel := context.WithDeadline(c.reading, c.setupDeadline)
	defer cancel()
	err := secure.HandshakeContext(ctx)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, io.EOF): // a health check
		return &closeError{reason: closedByClient}
	}
	return closeFor(closedTLS, "the TLS handshake failed: %v", err)
}

// awaitCapacity waits until the connection may read another request.
func (c *conn) awaitCapacity() error {
	limit := int32(readAhead)
	if !c.session.authenticated {
		limit = 1
	}

	for c.unfinished.Load() >= limit || c.account.Held() >= readAheadBytes {
		select {
		case <-c.finished:
		case <-c.reading.Done():
			return context.Cause(c.reading)
		}
	}
	return context.Cause(c.reading)
}

// awaitRequest waits for the first byte of a request.
func (c *conn) awaitRequest() error {
	if !c.setupDeadline.IsZero() {
		c.setReadDeadline(c.setupDeadline)
		if _, err := c.reader.Peek(1); err != nil {
			return socketError(err, "the first request or authentication")
		}
		return nil
	}

	idle := c.server.limits.Idle
	for since := time.Now(); c.reader.Buffered() == 0; {
		c.setReadDeadline(since.Add(idle))
		_, err := c.reader.Peek(1)
		switch {
		case err == nil:
		case !errors.Is(err, os.ErrDeadlineExceeded) || c.reading.Err() != nil:
			return &closeError{reason: closedByClient}
		case c.unfinished.Load() > 0:
			since = time.Now()
		case time.Since(c.lastResponse()) < idle:
			since = c.lastResponse()
		default:
			return &closeError{reason: closedIdle}
		}
	}
	return nil
}

// startRequest reads one request and starts it.
func (c *conn) startRequest(ctx context.Context, request *started) (err error) {
	defer c.recoverPanic(&err)

	size, err := c.readSize()
	if err != nil {
		return err
	}
	deadline := c.readDeadline(size)
	c.setReadDeadline(deadline)
	if c.session.state == sessionAwaitsBareToken {
		return c.startBareToken(ctx, request, size)
	}

	a, tooNew, err := c.peekAPI(size)
	if err != nil {
		return err
	}
	frame, err := c.readFrame(request, size, a.key == kmsg.Produce, deadline)
	if err != nil {
		return err
	}
	request.metrics = c.server.metrics.apis[a.key]
	request.received = time.Now()

	if tooNew {
		request.correlation = int32(binary.BigEndian.Uint32(frame[4:]))
		request.finish = func() reply { return reply{response: c.server.unsupportedVersions()} }
		return nil
	}

	header, decoded, err := c.decode(request, frame, deadline)
	if err != nil {
		return err
	}
	if err := c.enterGate(ctx, request, a.key, size); err != nil {
		return err
	}
	if err := c.checkToken(ctx, a.key); err != nil {
		return err
	}
	request.recheck = c.tokenRecheck(ctx, a.key)
	if longPolls(a.key) {
		ctx = fairshare.With(c.reading, request.ticket)
	}
	request.correlation = header.Correlation
	sender := c.newCall(a.key, header.ClientID)
	sender.ticket = request.ticket
	request.finish = a.start(ctx, sender, decoded)
	return nil
}

// longPolls reports whether requests of a type wait for other clients. They end early when the connection stops
// reading, while all other requests finish.
func longPolls(key kmsg.Key) bool {
	return key == kmsg.Fetch || key == kmsg.JoinGroup || key == kmsg.SyncGroup
}

// readDeadline returns when size bytes must have arrived.
func (c *conn) readDeadline(size int) time.Time {
	if !c.session.authenticated {
		return c.setupDeadline
	}
	return c.server.limits.transferDeadline(size)
}

func (c *conn) readSize() (int, error) {
	if c.reader.Buffered() < sizeBytes {
		c.setReadDeadline(c.readDeadline(0))
	}
	prefix, err := c.reader.Peek(sizeBytes)
	if err != nil {
		return 0, socketError(err, "the rest of a request")
	}

	size := binary.BigEndian.Uint32(prefix)
	switch {
	case prefix[0] == 0x16 && prefix[1] == 0x03:
		return 0, closeFor(closedTLS, "the client uses TLS; set --tls-cert on the broker or turn TLS off in the client")
	case size > decode.MaxProduceBytes:
		return 0, closeFor(closedOversized, "a request of %d bytes exceeds %d", size, decode.MaxProduceBytes)
	case size > maxUnauthenticatedBytes && !c.session.authenticated:
		return 0, closeFor(closedOversized, "a request of %d bytes exceeds %d before authentication",
			size, maxUnauthenticatedBytes)
	}

	_, err = c.reader.Discard(sizeBytes)
	return int(size), err
}

// peekAPI judges a request by its type, before its body costs any memory. tooNew marks an ApiVersions request in a
// later version, which must be answered.
func (c *conn) peekAPI(size int) (a api, tooNew bool, err error) {
	if size < fixedHeaderBytes {
		return a, false, closeFor(closedMalformed, "a request of %d bytes has no header", size)
	}
	header, err := c.reader.Peek(fixedHeaderBytes)
	if err != nil {
		return a, false, socketError(err, "the rest of a request")
	}
	key := int16(binary.BigEndian.Uint16(header))
	version := int16(binary.BigEndian.Uint16(header[2:]))

	a, known := c.server.apis[key]
	tooNew = known && a.key == kmsg.ApiVersions && version > a.max
	switch {
	case !known || version < a.min || version > a.max && !tooNew:
		err = c.refuse(key, version, size)
	case !c.session.allows(a.key):
		err = closeFor(closedAuthentication, "%s was sent before authentication; configure SASL in the client",
			a.key.Name())
	case a.key != kmsg.Produce && size > decode.MaxOtherBytes:
		err = closeFor(closedOversized, "a %s request of %d bytes exceeds %d", a.key.Name(), size, decode.MaxOtherBytes)
	}
	return a, tooNew, err
}

// readFrame reads the size bytes of a request. Only a frame that no handler keeps may be recycled.
func (c *conn) readFrame(request *started, size int, recycled bool, deadline time.Time) ([]byte, error) {
	var frame []byte
	switch {
	case recycled && request.hold.Reserve(memory.Capacity(size)):
		request.buffer = memory.NewBuffer(size)
		frame = request.buffer.Bytes
	case !recycled && request.hold.Reserve(size):
		frame = make([]byte, size)
	default:
		return c.readFrameInChunks(request, size, deadline)
	}
	return frame, c.readFull(frame)
}

// readFrameInChunks holds at most twice the memory of the bytes that have arrived.
func (c *conn) readFrameInChunks(request *started, size int, deadline time.Time) ([]byte, error) {
	var frame []byte
	for len(frame) < size {
		length := min(max(2*len(frame), firstChunkBytes), size)
		if err := c.charge(request, length, deadline); err != nil {
			return nil, err
		}

		grown := make([]byte, length)
		arrived := copy(grown, frame)
		frame = grown
		if err := c.readFull(frame[arrived:]); err != nil {
			return nil, err
		}
	}
	return frame, nil
}

func (c *conn) readFull(into []byte) error {
	n, err := io.ReadFull(c.reader, into)
	c.server.metrics.received.Add(float64(n))
	if err != nil {
		return socketError(err, "the rest of a request")
	}
	return nil
}

// charge sets the memory of a request, and waits for it until the deadline.
func (c *conn) charge(request *started, size int, deadline time.Time) error {
	// Before authentication a connection has one small request without arrays, and must not hold up others.
	if !c.session.authenticated || request.hold.Reserve(size) {
		return nil
	}

	ctx, cancel := context.WithDeadline(c.reading, deadline)
	defer cancel()
	if request.hold.Resize(ctx, size) != nil {
		return closeFor(closedMemory, "timed out waiting for memory, which other clients' requests occupy")
	}
	return nil
}

func (c *conn) decode(request *started, frame []byte, deadline time.Time) (decode.Header, kmsg.Request, error) {
	header, decoded, err := decode.Request(frame, func(bytes int) error {
		return c.charge(request, cap(frame)+bytes, deadline)
	})

	_, classified := errors.AsType[*closeError](err)
	switch {
	case err == nil || classified:
	case errors.Is(err, decode.ErrTooManyElements):
		err = closeFor(closedOversized, "%s: %v", kmsg.NameForKey(header.Key), err)
	default:
		err = closeFor(closedMalformed, "cannot decode %s v%d: %v", kmsg.NameForKey(header.Key), header.Version, err)
	}
	return header, decoded, err
}
