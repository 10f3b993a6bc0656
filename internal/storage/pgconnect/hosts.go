package pgconnect

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// attempts lists what pgx tries, in order. With sslmode=prefer or allow, each server appears twice.
func (o *options) attempts() []*pgconn.FallbackConfig {
	c := o.config
	return append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
}

// servers groups the attempts by entry of the host list.
func (o *options) servers() (servers [][]*pgconn.FallbackConfig) {
	for rest := o.attempts(); len(rest) > 0; {
		n := 1
		if len(rest) > 1 && rest[0].Host == rest[1].Host && (rest[0].TLSConfig == nil) != (rest[1].TLSConfig == nil) {
			n = 2
		}
		servers, rest = append(servers, rest[:n]), rest[n:]
	}
	return servers
}

func (o *options) setServers(servers [][]*pgconn.FallbackConfig) {
	c, all := o.config, slices.Concat(servers...)
	c.Host, c.Port, c.TLSConfig, c.Fallbacks = all[0].Host, all[0].Port, all[0].TLSConfig, all[1:]
}

// applyHostAddresses replaces what is dialed. The certificate check and the password file still use the host name.
func (o *options) applyHostAddresses() {
	list := o.take("hostaddr")
	if list == "" {
		return
	}
	servers, addresses := o.servers(), strings.Split(list, ",")
	if len(servers) != len(addresses) {
		o.refuse("hostaddr", "must list one address for each host")
		return
	}
	for i, address := range addresses {
		if address == "" {
			continue
		}
		if _, err := netip.ParseAddr(address); err != nil {
			o.refuse("hostaddr", "must be a numeric IP address")
		}
		for _, attempt := range servers[i] {
			if network, _ := pgconn.NetworkAddress(attempt.Host, attempt.Port); network == "unix" { // pgx has dropped sslmode
				o.refuse("hostaddr", "needs a host name as well; or give the address as host")
			}
			attempt.Host = address
		}
	}
	o.setServers(servers)
}

func (o *options) applyLoadBalancing() {
	if o.choice("load_balance_hosts", "disable", "random") != "random" {
		return
	}
	o.setServers(shuffled(o.servers()))
	lookup := o.config.LookupFunc
	o.config.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		addresses, err := lookup(ctx, host)
		return shuffled(addresses), err
	}
	if o.config.ValidateConnect == nil { // a random host may be a standby
		o.config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsPrimary
	}
}

func shuffled[T any](list []T) []T {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}
