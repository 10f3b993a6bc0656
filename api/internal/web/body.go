package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime/debug"
	"time"

	"waggle/fault"
	"waggle/feature/connector/inbound"
	"waggle/internal/lib/budget"
	"waggle/internal/lib/fairshare"
	"waggle/internal/lib/textfile"
)

var (
	errBodyTooLarge = errors.New("body too large")
	errBodyMemory   = errors.New("request body memory limit reached")
	overloaded      = fault.Cause{Reason: fault.Overloaded}
)

const (
	firstBodyPiece = 64 << 10
	// largeBody is the size from which a body has to be admitted.
	largeBody = 4 << 20
	// hugeBody is the size from which the copies of a body are collected before the next one is admitted.
	hugeBody = 32 << 20
	// bodyMemoryWait is how long a request may wait for others to give up body memory.
	bodyMemoryWait = 2 * time.Second
	// quietReserve is the part of the body memory, one in so many, by which quiet callers may exceed it.
	quietReserve = 16
)

// body is the whole body of a request. Its bytes are good until release.
type body struct {
	*buffer
	server   *Server
	caller   fairshare.Caller
	reserved budget.Hold
	// admitted is the body's share of Server.largeBodies.
	admitted budget.Hold
}

func (b *body) release() {
	b.reserved.Release()
	huge := len(b.data) > hugeBody
	b.buffer.release()
	if huge && !b.server.settings.Embedded {
		b.data = nil
		debug.FreeOSMemory()
	}
	b.admitted.Release()
}

// limitBody sets the time until which the body must have arrived. Without a ReadTimeout on the server, which would cut parked pops, it
// needs a limit of its own. Also one that nobody reads: the server does, before it answers.
func (x *exchange) limitBody() {
	if x.r.ContentLength != 0 {
		_ = http.NewResponseController(x.w).SetReadDeadline(time.Now().Add(x.server.settings.BodyTimeout))
	}
}

// readBody reads the body, whatever its Content-Type says. It answers and returns nil if it cannot, or if
// checkBody refuses the body.
func (x *exchange) readBody() *body {
	if x.r.ContentLength != 0 { // a request whose method rarely has a body has entered the gate already
		x.ticket.Leave()
		x.ticket = nil
	}

	b, err := x.fetchBody()
	if err == nil {
		// The deadline would also end the wait for the client's going away.
		_ = http.NewResponseController(x.w).SetReadDeadline(time.Time{})
	}
	switch {
	case err == nil && !x.enterGate(len(b.data)):
		b.release()
	case err == nil && x.keyHasEnded(): // a slow upload must not outlast a revocation
		b.release()
		x.refuseCredential(keyEnded)
	case err == nil && x.shape != nil && !x.shape.hot && !x.checkBody(b.data):
		b.release()
	case err == nil:
		return b
	case errors.Is(err, errBodyTooLarge):
		x.text(http.StatusRequestEntityTooLarge, "length limit exceeded")
	case errors.Is(err, errBodyEncoding):
		x.w.Header().Set("Accept-Encoding", "gzip")
		x.fail(http.StatusUnsupportedMediaType, inbound.UnsupportedEncoding, "unsupported_encoding")
	case errors.Is(err, errBodyMemory):
		x.failServer("too many concurrent request bodies; retry later", overloaded)
	case errors.Is(err, os.ErrDeadlineExceeded):
		x.fail(http.StatusBadRequest, fmt.Sprintf("bad body: read timed out after %v", x.server.settings.BodyTimeout), "")
	default:
		x.fail(http.StatusBadRequest, "bad body: "+err.Error(), "")
	}
	return nil
}

func (x *exchange) fetchBody() (_ *body, err error) {
	limit := x.server.settings.MaxBodyBytes
	if x.r.ContentLength > limit {
		x.w.Header()["Connection"] = closing // or the server would read on to find the next request
		return nil, errBodyTooLarge
	}
	// One byte more than the largest body: reading it is how a longer one is found out.
	whole := limit + 1
	source, compressed, err := x.openBody(limit)
	if err != nil {
		return nil, err
	}
	if x.r.ContentLength >= 0 && !compressed {
		whole = x.r.ContentLength + 1
	}
	b := &body{buffer: takeBuffer(), server: x.server, caller: x.gateCaller()}
	b.reserved = x.server.bodyMemory.NewHold()
	b.admitted = x.server.largeBodies.NewHold()
	defer func() {
		if err != nil {
			b.release()
		}
	}()
	if err := b.grow(x.r.Context(), min(whole, firstBodyPiece)); err != nil {
		return nil, err
	}
	for {
		if len(b.data) == cap(b.data) {
			size := min(whole, 2*int64(cap(b.data)))
			if size > largeBody && b.admitted.Size() == 0 {
				if err := x.admitLarge(b, whole); err != nil {
					return nil, err
				}
				size = whole
			}
			if err := b.grow(x.r.Context(), size); err != nil {
				return nil, err
			}
		}
		n, err := source.Read(b.data[len(b.data):cap(b.data)])
		b.data = b.data[:len(b.data)+n]
		if int64(len(b.data)) > limit || err != nil && isTooLarge(err) {
			x.w.Header()["Connection"] = closing
			return nil, errBodyTooLarge
		}
		if err == io.EOF { //nolint:errorlint // readers return it bare
			if b.data, err = textfile.Decode(b.data); err != nil {
				return nil, err
			}
			if err := x.checkEncoding(b.data); err != nil {
				return nil, err
			}
			return b, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// admitLarge waits until the large bodies in progress leave room for this one. Storing a body takes several times its size, so
// they are limited to MaxBodyBytes together. The rest of a waiting body stays with the client.
func (x *exchange) admitLarge(b *body, size int64) error {
	if b.admitted.Resize(x.r.Context(), size, x.server.settings.BodyTimeout) != nil {
		return memoryError(x.r.Context())
	}
	x.limitBody() // the wait was not the client's fault
	return nil
}

// grow makes room for size bytes in all, once the memory of all bodies together allows it. Memory is taken as bytes
// arrive, not as they are announced.
func (b *body) grow(ctx context.Context, size int64) error {
	if !b.reserveNow(size) && b.reserved.Resize(ctx, size, bodyMemoryWait) != nil {
		return memoryError(ctx)
	}
	if int64(cap(b.data)) < size {
		larger := make([]byte, len(b.data), size)
		copy(larger, b.data)
		b.data = larger
	}
	return nil
}

// reserveNow takes memory if that needs no wait. A quiet caller gets some even if a flood has filled the budget.
func (b *body) reserveNow(size int64) bool {
	if b.reserved.TryResize(size) {
		return true
	}
	whole := b.server.bodyMemory.Size()
	return b.server.parts.Gate.IsQuiet(b.caller) && b.reserved.ResizeWithin(size, whole+whole/quietReserve)
}

// memoryError returns why a request has stopped waiting for memory.
func memoryError(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return errBodyMemory
}

// parseBody reads the body and releases it, so parse must copy what it keeps. After false, the request is answered.
func parseBody[T any](x *exchange, parse func([]byte) (T, error)) (parsed T, ok bool) {
	b := x.readBody()
	if b == nil {
		return parsed, false
	}

	parsed, err := parse(b.data)
	b.release()
	if err != nil {
		x.failRequest(err)
	}
	return parsed, err == nil
}

// bodyObject returns the fields of a body that must be a JSON object.
func bodyObject(data []byte) (object, error) {
	if err := checkJSON(data); err != nil {
		return nil, badBody(err)
	}
	fields, ok := objectOf(data)
	if !ok {
		return nil, errors.New("bad body: expected an object")
	}
	return fields, nil
}
