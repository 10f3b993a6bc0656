package web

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
	// FirstBodyPiece is the most memory that a body takes before its bytes have arrived.
	FirstBodyPiece = 64 << 10
	// LargeBody is the size from which a body has to be admitted.
	LargeBody = 4 << 20
	// hugeBody is the size from which the copies of a body are collected before the next one is admitted.
	hugeBody = 32 << 20
	// bodyMemoryWait is how long a request may wait for others to give up body memory.
	bodyMemoryWait = 2 * time.Second
	// QuietReserve is the part of the body memory, one in so many, by which quiet callers may exceed it.
	QuietReserve = 16
)

// Body is the whole body of a request. Its bytes are good until release.
type Body struct {
	*Buffer
	env      *Env
	caller   fairshare.Caller
	reserved budget.Hold
	// admitted is the body's share of Env.LargeBodies.
	admitted budget.Hold
}

// Release gives the memory back.
func (b *Body) Release() {
	b.reserved.Release()
	huge := len(b.Data) > hugeBody
	b.Buffer.Release()
	if huge && !b.env.Embedded {
		b.Data = nil
		debug.FreeOSMemory()
	}
	b.admitted.Release()
}

// LimitBody sets the time until which the body must have arrived. Without a ReadTimeout on the server, which would cut
// parked pops, it needs a limit of its own. Also one that nobody reads: the server does, before it answers.
func (x *Exchange) LimitBody() {
	if x.R.ContentLength != 0 {
		_ = http.NewResponseController(x.W).SetReadDeadline(time.Now().Add(x.env.BodyTimeout))
	}
}

// ReadBody reads the body, whatever its Content-Type says. It answers and returns nil if it cannot, or if
// CheckBody refuses the body.
func (x *Exchange) ReadBody() *Body {
	if x.R.ContentLength != 0 { // a request whose method rarely has a body has entered the gate already
		x.ticket.Leave()
		x.ticket = nil
	}

	b, err := x.fetchBody()
	if err == nil {
		// The deadline would also end the wait for the client's going away.
		_ = http.NewResponseController(x.W).SetReadDeadline(time.Time{})
	}
	switch {
	case err == nil && !x.enterGate(len(b.Data)):
		b.Release()
	case err == nil && x.KeyHasEnded(): // a slow upload must not outlast a revocation
		b.Release()
		x.RefuseCredential(KeyEnded)
	case err == nil && x.Shape != nil && !x.Shape.hot && !x.CheckBody(b.Data):
		b.Release()
	case err == nil:
		return b
	case errors.Is(err, errBodyTooLarge):
		x.Text(http.StatusRequestEntityTooLarge, "length limit exceeded")
	case errors.Is(err, errBodyEncoding):
		x.W.Header().Set("Accept-Encoding", "gzip")
		x.Fail(http.StatusUnsupportedMediaType, inbound.UnsupportedEncoding, "unsupported_encoding")
	case errors.Is(err, errBodyMemory):
		x.FailServer("too many concurrent request bodies; retry later", overloaded)
	case errors.Is(err, os.ErrDeadlineExceeded):
		x.Fail(http.StatusBadRequest, fmt.Sprintf("bad body: read timed out after %v", x.env.BodyTimeout), "")
	default:
		x.Fail(http.StatusBadRequest, "bad body: "+err.Error(), "")
	}
	return nil
}

func (x *Exchange) fetchBody() (_ *Body, err error) {
	limit := x.env.MaxBodyBytes
	if x.R.ContentLength > limit {
		x.W.Header()["Connection"] = Closing // or the server would read on to find the next request
		return nil, errBodyTooLarge
	}
	// One byte more than the largest body: reading it is how a longer one is found out.
	whole := limit + 1
	source, compressed, err := x.openBody(limit)
	if err != nil {
		return nil, err
	}
	if x.R.ContentLength >= 0 && !compressed {
		whole = x.R.ContentLength + 1
	}
	b := &Body{Buffer: TakeBuffer(), env: x.env, caller: x.gateCaller()}
	b.reserved = x.env.BodyMemory.NewHold()
	b.admitted = x.env.LargeBodies.NewHold()
	defer func() {
		if err != nil {
			b.Release()
		}
	}()
	if err := b.grow(x.Context(), min(whole, FirstBodyPiece)); err != nil {
		return nil, err
	}
	for {
		if len(b.Data) == cap(b.Data) {
			size := min(whole, 2*int64(cap(b.Data)))
			if size > LargeBody && b.admitted.Size() == 0 {
				if err := x.admitLarge(b, whole); err != nil {
					return nil, err
				}
				size = whole
			}
			if err := b.grow(x.Context(), size); err != nil {
				return nil, err
			}
		}
		n, err := source.Read(b.Data[len(b.Data):cap(b.Data)])
		b.Data = b.Data[:len(b.Data)+n]
		if int64(len(b.Data)) > limit || err != nil && isTooLarge(err) {
			x.W.Header()["Connection"] = Closing
			return nil, errBodyTooLarge
		}
		if err == io.EOF { //nolint:errorlint // readers return it bare
			if b.Data, err = textfile.Decode(b.Data); err != nil {
				return nil, err
			}
			if err := x.checkEncoding(b.Data); err != nil {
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
func (x *Exchange) admitLarge(b *Body, size int64) error {
	if b.admitted.Resize(x.Context(), size, x.env.BodyTimeout) != nil {
		return memoryError(x.Context())
	}
	x.LimitBody() // the wait was not the client's fault
	return nil
}

// grow makes room for size bytes in all, once the memory of all bodies together allows it. Memory is taken as bytes
// arrive, not as they are announced.
func (b *Body) grow(ctx context.Context, size int64) error {
	if !b.reserveNow(size) && b.reserved.Resize(ctx, size, bodyMemoryWait) != nil {
		return memoryError(ctx)
	}
	if int64(cap(b.Data)) < size {
		larger := make([]byte, len(b.Data), size)
		copy(larger, b.Data)
		b.Data = larger
	}
	return nil
}

// reserveNow takes memory if that needs no wait. A quiet caller gets some even if a flood has filled the budget.
func (b *Body) reserveNow(size int64) bool {
	if b.reserved.TryResize(size) {
		return true
	}
	whole := b.env.BodyMemory.Size()
	return b.env.Gate.IsQuiet(b.caller) && b.reserved.ResizeWithin(size, whole+whole/QuietReserve)
}

// memoryError returns why a request has stopped waiting for memory.
func memoryError(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return errBodyMemory
}
