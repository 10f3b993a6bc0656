package node

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"go.uber.org/zap"

	"waggle/feature/apikey"
	"waggle/feature/spool"
	"waggle/internal/lib/browser"
)

// A broker without authentication is anonymous. Unless Config.AllowAnonymous is set, it serves only this machine, and
// no database that has API keys. Keys are checked only at the start: they are created before the brokers require them,
// so a running broker must not stop at the first one.

// refusesAnonymous reports whether the broker has neither authentication nor the permission to serve without it.
func (c *Config) refusesAnonymous() bool { return !c.authenticates() && !c.AllowAnonymous }

// keepsHTTPLocal reports whether only this machine may use the HTTP API. Queen serves every host.
func (c *Config) keepsHTTPLocal() bool { return c.refusesAnonymous() && !c.StrictQueen }

// checkAnonymous refuses each listener that would give other hosts full access.
func (c *Config) checkAnonymous(refuse func(string, any, string)) {
	check := func(flag, address string) {
		host, port := splitAdvertised(address)
		if checkListen(address) != nil || browser.IsLoopback(host) {
			return // it is off, invalid or local
		}
		refuse(flag, address, fmt.Sprintf("WG0040 anyone who reaches this address would have full access; "+
			"require credentials with --api-keys or --jwt-enabled, serve only this machine with --%s 127.0.0.1:%s, "+
			"or accept that with --allow-anonymous (WAGGLE_ALLOW_ANONYMOUS=true)", flag, port))
	}

	if c.keepsHTTPLocal() {
		check("listen", c.Listen)
	}
	if c.refusesAnonymous() {
		check("kafka-listen", c.Kafka.Listen)
		check("sqs-listen", c.SQS.Listen)
		check("admin-listen", c.AdminListen)
	}
}

// errIgnoredKeys refuses an anonymous broker that has probably lost its flag.
var errIgnoredKeys = &ConfigError{
	Flag: apiKeysFlag,
	Cause: "WG0052 the cluster uses API keys, but this broker would serve requests without one; add this flag, " +
		"or accept that with --allow-anonymous (WAGGLE_ALLOW_ANONYMOUS=true)",
}

// checkIgnoredKeys refuses or reports a broker that starts without --api-keys on a database that has keys.
func (n *Node) checkIgnoredKeys(ctx context.Context) error {
	if n.config.APIKeys {
		n.usesKeys = true
		return nil
	}

	if _, err := n.db.SchemaVersion(ctx); err != nil {
		return &DatabaseError{err}
	}
	hasKeys, err := n.hasAPIKeys(ctx)
	if err != nil && n.config.refusesAnonymous() {
		return &DatabaseError{fmt.Errorf("count API keys: %w", err)}
	}

	n.usesKeys = hasKeys
	if !hasKeys || n.listener == nil {
		return nil
	}
	if n.config.refusesAnonymous() {
		return errIgnoredKeys
	}
	n.logger.Warn("the cluster has API keys, but this broker runs without --api-keys", zap.String("code", "WG0050"),
		zap.Bool("jwt", n.config.JWTEnabled))
	return nil
}

// checkIgnoredKeysOffline is checkIgnoredKeys during an outage. It goes by the last start with this spool directory.
func (n *Node) checkIgnoredKeysOffline() error {
	if n.config.refusesAnonymous() && spool.UsesKeys(n.config.SpoolDir, n.databaseAddress()) {
		return errIgnoredKeys
	}
	return nil
}

func (n *Node) hasAPIKeys(ctx context.Context) (bool, error) {
	count, err := apikey.Count(ctx, n.db)
	return count > 0, err
}

// ignoresAPIKeys reports whether the broker is anonymous although the database has keys, however new.
func (n *Node) ignoresAPIKeys() bool {
	return !n.config.authenticates() && look(n, &n.known.hasKeys, n.hasAPIKeys)
}

// serveMounted applies the rules of an anonymous broker's listeners to a request from the application's own server.
func (n *Node) serveMounted(w http.ResponseWriter, r *http.Request) {
	const remedy = "; set APIKeys or JWTEnabled in the broker's configuration, or accept that with AllowAnonymous"
	local, isTCP := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	isRemote := isTCP && (!local.IP.IsLoopback() || !n.config.hosts.Allows(r.Host))

	switch {
	case n.usesKeys:
		http.Error(w, "WG0052 the cluster uses API keys, but this broker checks none"+remedy, http.StatusForbidden)
	case isRemote && n.config.keepsHTTPLocal():
		http.Error(w, "WG0040 anyone who reaches this address would have full access"+remedy, http.StatusForbidden)
	default:
		n.startup.ServeHTTP(w, r)
	}
}
