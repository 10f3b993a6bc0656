package sqs

import (
	"bytes"
	"net/http"
	"runtime/debug"
	"strconv"
	"sync"
	"time"

	"go.uber.org/zap"

	"waggle/api/sqs/protocol"
	"waggle/internal/lib/poison"
)

// maxPooledBytes is the capacity of the largest buffer that is reused.
const maxPooledBytes = 256 << 10

var (
	errCancelled = protocol.ServiceUnavailable.Errorf("the request was cancelled; retry it")
	errInternal  = protocol.InternalFailure.Errorf("WG0942 internal error; the request may have taken effect")

	buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}
)

func takeBuffer() *bytes.Buffer { return buffers.Get().(*bytes.Buffer) }

func releaseBuffer(buffer *bytes.Buffer) {
	if buffer.Cap() <= maxPooledBytes {
		poison.Bytes(buffer.Bytes())
		buffer.Reset()
		buffers.Put(buffer)
	}
}

// respond sends the output of an action that has succeeded.
func (x *exchange) respond(output any) {
	buffer := takeBuffer()
	defer releaseBuffer(buffer)

	if err := x.encoding.WriteOutput(buffer, x.action, output, x.id); err != nil {
		x.logFailure(err)
		x.refuse(errInternal)
		return
	}

	memory := x.server.responseBudget.NewHold()
	defer memory.Release()
	if !memory.TryResize(charged(buffer.Len())) {
		x.refuse(errMemory)
		return
	}

	// A write to a closed connection can succeed, so the check comes first. It is not repeated afterwards: a client
	// may disconnect as soon as it has the response.
	if x.done != nil && x.r.Context().Err() != nil {
		x.refuse(errCancelled)
		return
	}

	x.result = resultOK
	x.encoding.SetHeaders(x.w.Header(), nil, x.id)
	x.settle(x.write(http.StatusOK, buffer.Bytes()))
}

// refuse sends an error.
func (x *exchange) refuse(refusal *protocol.Error) {
	x.settle(false)

	buffer := takeBuffer()
	defer releaseBuffer(buffer)
	x.encoding.WriteError(buffer, refusal, x.id)

	x.result = refusal.Code.Name
	if !refusal.Code.SenderFault() && x.r.Context().Err() != nil {
		x.result = resultDisconnected
	}
	x.encoding.SetHeaders(x.w.Header(), refusal, x.id)
	x.write(refusal.Code.Status, buffer.Bytes())
}

// write sends the response, and reports whether the operating system has accepted all of it.
func (x *exchange) write(status int, body []byte) bool {
	header := x.w.Header()
	header.Set("Content-Length", strconv.Itoa(len(body)))
	header.Set("Cache-Control", "no-store")

	controller := http.NewResponseController(x.w)
	_ = controller.SetWriteDeadline(time.Now().Add(x.server.limits.writeTimeout))
	x.w.WriteHeader(status)
	_, err := x.w.Write(body)
	if err == nil {
		err = controller.Flush()
	}

	if err != nil {
		x.result = resultDisconnected
	}
	return err == nil
}

// settle calls action.Result.Done, unless it has been called.
func (x *exchange) settle(written bool) {
	done := x.done
	x.done = nil
	if done != nil {
		done(written)
	}
}

// finish turns a panic into an error response, releases the request's memory and counts it. It must be deferred.
func (x *exchange) finish() {
	defer x.memory.Release()

	if failure := recover(); failure != nil {
		x.logFailure(failure)
		if x.result == "" {
			x.refuse(errInternal)
		}
	}
	x.server.metrics.observe(x.action, x.result, time.Since(x.started))
}

func (x *exchange) logFailure(failure any) {
	x.server.failureLog.Do(func() {
		x.server.config.Env.Logger.Error("SQS request failed unexpectedly", zap.String("code", "WG0942"),
			zap.String("action", x.action), zap.String("request_id", x.id),
			zap.Any("failure", failure), zap.ByteString("stack", debug.Stack()))
	})
}
