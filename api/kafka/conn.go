package kafka

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"waggle/api/kafka/leaderepoch"
	"waggle/api/kafka/memory"
	"waggle/api/kafka/produce"
	"waggle/internal/lib/chans"
	"waggle/internal/lib/fairshare"
)

// readBufferBytes holds several small requests. Larger ones are read past the buffer.
const readBufferBytes = 4 << 10

// conn is one client connection. One goroutine reads and starts requests, and another finishes them and responds.
type conn struct {
	server *Server
	// socket is the TCP connection, and stream is the same or its TLS layer.
	socket net.Conn
	stream net.Conn
	host   string
	// account holds the memory of the requests.
	account *memory.Account

	// These belong to the reader.
	reader  *bufio.Reader
	session session
	// produced keeps the batches of each partition in order.
	produced produce.Session
	// setupDeadline is zero once a request has arrived on an authenticated connection.
	setupDeadline time.Time
	// behindPoll counts the requests from the last long poll on. It is 0 once that is known to have finished.
	behindPoll int32

	// slowWriteAt is when the last slow write ended. Only the writer uses it.
	slowWriteAt time.Time

	// reading ends when no more requests will be read, and is the context of long polls. Its cause is a *closeError.
	reading    context.Context
	endReading context.CancelCauseFunc
	deadlineMu sync.Mutex // orders changes of the read deadline with the end of reading

	// unfinished counts the requests that have started. finished is signalled whenever it falls.
	unfinished atomic.Int32
	finished   chan struct{}
	// respondedAt is when the last request finished, or nil before the first.
	respondedAt atomic.Pointer[time.Time]

	// standalone has the groups that it has committed to without being a member. Only handlers use it.
	standalone map[string]bool
	// epochs adapts leader epochs to the client. Only handlers use it.
	epochs leaderepoch.Client
}

// started is a request that waits for its turn to respond.
type started struct {
	correlation int32
	finish      pending
	// recheck, unless nil, verifies the token again when it is the request's turn.
	recheck func() error
	// bare marks a SASL token that is sent without a header.
	bare bool

	metrics  *apiMetrics
	received time.Time

	ticket *fairshare.Ticket
	hold   memory.Hold
	// buffer is nil unless the frame is recycled.
	buffer *memory.Buffer
}

// serve runs a connection until it ends.
func (s *Server) serve(ctx context.Context, socket net.Conn) {
	c := &conn{
		server:        s,
		socket:        socket,
		stream:        socket,
		host:          remoteHost(socket),
		account:       s.budget.NewAccount(),
		session:       s.newSession(),
		setupDeadline: time.Now().Add(s.limits.Setup),
		finished:      make(chan struct{}, 1),
	}
	if s.config.TLS != nil {
		c.stream = tls.Server(socket, s.config.TLS)
	}
	c.reader = bufio.NewReaderSize(c.stream, readBufferBytes)
	c.reading, c.endReading = context.WithCancelCause(context.Background())

	ignoreDrain := context.AfterFunc(s.accepting, func() { c.stopReading(&closeError{reason: closedShutdown}) })
	defer ignoreDrain()
	ignoreStop := context.AfterFunc(ctx, func() { _ = socket.Close() })
	defer ignoreStop()

	c.run(ctx)
	c.stopWatching()
	s.reportClose(c.host, context.Cause(c.reading))
	c.linger()
	_ = socket.Close()
}

// run returns when every request that was started has finished.
func (c *conn) run(ctx context.Context) {
	ctx, abandon := context.WithCancel(ctx)
	defer abandon()

	queue := make(chan *started, readAhead)
	go func() {
		defer close(queue)
		c.stopReading(c.read(ctx, queue))
	}()

	writes := true
	for request := range queue {
		err := c.respond(request, writes)
		c.release(request)
		if err == nil {
			continue
		}

		// A client that has gone may have sent Produce requests that need no response. The reader finds their end.
		writes = false
		if !clientIsGone(err) {
			c.stopReading(err)
			abandon()
		}
	}
}

// release frees what a request held, and lets the reader continue.
func (c *conn) release(request *started) {
	request.ticket.Leave()
	request.buffer.Recycle()
	request.hold.Release()

	now := time.Now()
	c.respondedAt.Store(&now)
	request.metrics.duration.Observe(now.Sub(request.received).Seconds())

	c.unfinished.Add(-1)
	chans.Signal(c.finished)
}

// lastResponse returns the zero time before the first response.
func (c *conn) lastResponse() time.Time {
	if at := c.respondedAt.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

func remoteHost(socket net.Conn) string {
	address := socket.RemoteAddr().String()
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return host
}
