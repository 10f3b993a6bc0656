package schema

import (
	"cmp"
	"context"
	"net"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	connectTimeout = 5 * time.Second
	// DialTimeout is how long a host may take to answer at all. After a failover the first one of a URL may be gone, and the next is tried
	// only then.
	DialTimeout = 2 * time.Second
)

// LimitConnect bounds how long each host of the configuration is tried. It keeps the connect_timeout and TCP options of the URL.
func LimitConnect(config *pgconn.Config) {
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, connectTimeout)
	dial := config.DialFunc
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, DialTimeout)
		defer cancel()
		return dial(ctx, network, address)
	}
}
