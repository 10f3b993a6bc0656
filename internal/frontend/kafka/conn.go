package kafka

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/broker"
	"waggle/internal/frontend/kafka/produce"
)

const (
	maxRequestBytes = 100 << 20
	// readAhead is how many requests of a connection may wait for their responses.
	readAhead = 32
)

// conn is one client connection.
type conn struct {
	server *Server
	socket net.Conn
	// produced keeps the batches of each partition in order.
	produced produce.Session
}

// started is a request that waits for its turn to respond.
type started struct {
	correlation int32
	finish      pending
}

// serve runs a connection until it ends.
func (s *Server) serve(ctx context.Context, socket net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = socket.Close() })

	c := &conn{server: s, socket: socket}
	queue := make(chan started, readAhead)
	go func() {
		defer close(queue)
		defer cancel()
		err := c.read(ctx, queue)
		s.log.Debug("kafka connection ended", zap.Error(err))
	}()

	for request := range queue {
		if !c.respond(request) {
			cancel()
		}
	}
}

func (c *conn) read(ctx context.Context, queue chan<- started) error {
	reader := bufio.NewReader(c.socket)
	for {
		var size uint32
		if err := binary.Read(reader, binary.BigEndian, &size); err != nil {
			return err
		}
		if size > maxRequestBytes {
			return errors.New("request is too large")
		}
		frame := make([]byte, size)
		if _, err := io.ReadFull(reader, frame); err != nil {
			return err
		}

		request, err := c.start(ctx, frame)
		if err != nil {
			return err
		}
		queue <- request
	}
}

func (c *conn) start(ctx context.Context, frame []byte) (started, error) {
	reader := kbin.Reader{Src: frame}
	key, version, correlation := reader.Int16(), reader.Int16(), reader.Int32()
	a, known := c.server.apis[key]
	if key == kmsg.ApiVersions.Int16() && version > a.max {
		return started{correlation, func() reply { return reply{response: c.server.unsupportedVersions()} }}, nil
	}
	if !known || version < a.min || version > a.max {
		return started{}, fmt.Errorf("version %d of request type %d is not supported", version, key)
	}

	sender := &call{tenant: broker.DefaultTenant, roles: auth.RoleAdmin, conn: c}
	sender.host, _, _ = net.SplitHostPort(c.socket.RemoteAddr().String())
	if clientID := reader.NullableString(); clientID != nil {
		sender.clientID = *clientID
	}
	request := kmsg.RequestForKey(key)
	request.SetVersion(version)
	if request.IsFlexible() {
		kmsg.SkipTags(&reader)
	}
	if err := errors.Join(reader.Complete(), request.ReadFrom(reader.Src)); err != nil {
		return started{}, err
	}
	return started{correlation, a.start(ctx, sender, request)}, nil
}

// respond finishes a request, and reports whether the connection stays open.
func (c *conn) respond(request started) bool {
	outcome := request.finish()
	if outcome.release != nil {
		defer outcome.release()
	}
	if outcome.response == nil {
		return !outcome.closes
	}

	frame := kbin.AppendInt32(make([]byte, 4, 512), request.correlation)
	if outcome.response.IsFlexible() && outcome.response.Key() != kmsg.ApiVersions.Int16() {
		frame = append(frame, 0)
	}
	frame = outcome.response.AppendTo(frame)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))

	_, err := c.socket.Write(frame)
	return err == nil && !outcome.closes
}
