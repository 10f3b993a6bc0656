package pgconnect

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	// pingTimeout frees the pool's slot if only the pinged connection is dead.
	pingTimeout = 10 * time.Second
	// trialTimeout bounds one trial connection to a silent address.
	trialTimeout = 5 * time.Second
)

var errOtherHost = errors.New("host is not the one being tried")

// poolProbes probes the servers of a group, with the settings of its first pool.
type poolProbes struct{ group *Group }

func (p poolProbes) ping(ctx context.Context, e *endpoint) {
	conn := p.takeIdle(ctx, e)
	if conn == nil {
		return
	}
	defer conn.Release()

	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	_ = conn.Ping(ctx) // the pool discards a connection that fails
}

// takeIdle returns an idle connection to the endpoint, or nil. It opens none.
func (p poolProbes) takeIdle(ctx context.Context, e *endpoint) *pgxpool.Conn {
	for _, pool := range p.group.pools {
		var taken *pgxpool.Conn
		for _, conn := range pool.AcquireAllIdle(ctx) {
			if taken == nil && socketOf(conn.Conn()).endpoint == e {
				taken = conn
			} else {
				conn.Release()
			}
		}
		if taken != nil {
			return taken
		}
	}
	return nil
}

// handshake also asks the hosts of the direct URL. A pooler responds by itself, and makes statements wait both when
// its server is frozen and when all its server connections are busy.
func (p poolProbes) handshake(ctx context.Context, to address) {
	config := p.group.pools[0].config
	var asking sync.WaitGroup
	asking.Go(func() { requestTLS(ctx, to) })
	defer asking.Wait()

	if config.DirectURL == nil || config.DirectURL() == config.URL() {
		return
	}
	direct, err := Parse(config.DirectURL())
	if err != nil {
		return // the leader session reports it
	}
	for _, host := range append(direct.Fallbacks, &pgconn.FallbackConfig{Host: direct.Host, Port: direct.Port}) {
		network, name := pgconn.NetworkAddress(host.Host, host.Port)
		asking.Go(func() { requestTLS(ctx, address{network, name}) })
	}
}

// requestTLS sends the protocol's first message and waits for the one-byte response. It does not log in, so it counts
// against no connection limit.
func requestTLS(ctx context.Context, to address) {
	conn, err := new(net.Dialer).DialContext(ctx, to.network, to.name)
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()

	request, _ := new(pgproto3.SSLRequest).Encode(nil) // it cannot fail
	if _, err := conn.Write(request); err == nil {
		_, _ = conn.Read(make([]byte, 1))
	}
}

// hangs logs in, because only a statement shows whether the server behind a pooler is back. That is within the
// connection limit: the pools have no connection to a silent address.
func (p poolProbes) hangs(ctx context.Context, to address) bool {
	config := p.group.pools[0].config
	settings, err := Parse(config.URL())
	if err != nil {
		return false // the pools report it
	}

	trial, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	config.Configure(settings)
	settings.DialFunc = dialOnly(trial, to, settings.DialFunc)

	began := time.Now()
	conn, err := pgx.ConnectConfig(trial, settings)
	if err == nil {
		err = conn.Ping(trial)
		Close(conn)
	}

	// The URL may set a shorter timeout. An immediate error is never one, which also paces the trials.
	timeout, isNetwork := errors.AsType[net.Error](err)
	timedOut := trial.Err() != nil || errors.Is(err, context.DeadlineExceeded) || isNetwork && timeout.Timeout()
	const immediate = 100 * time.Millisecond
	return err != nil && timedOut && time.Since(began) > immediate
}

// dialOnly restricts dial to one address, and closes its connections when the trial ends.
func dialOnly(trial context.Context, to address, dial pgconn.DialFunc) pgconn.DialFunc {
	return func(ctx context.Context, network, name string) (net.Conn, error) {
		if err := trial.Err(); err != nil {
			return nil, err
		}
		if to != (address{network, name}) {
			return nil, errOtherHost
		}

		conn, err := dial(ctx, network, name)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(trial, func() { _ = conn.Close() })
		return conn, nil
	}
}
