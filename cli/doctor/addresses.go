package doctor

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"waggle/feature/peer"
)

const (
	probeTimeout = 2 * time.Second
	maxProbes    = 64 // at a time

	httpFlag, kafkaFlag = "--http-advertise", "--kafka-advertise"
)

// probe is an attempt to reach a broker at an address that it advertises.
type probe struct {
	broker, startID string
	flag, address   string
	// alive is false for a broker that only the registry lists.
	alive bool

	err error
	// misdirected is set if another broker responded, and healthy if this one did and is ready.
	// Releases up to 0.5.0 show neither.
	misdirected, healthy bool
}

// probeMembers tries the HTTP and Kafka addresses of live members. The brokers themselves try the mesh addresses.
func (f *Facts) probeMembers(ctx context.Context) {
	var probes []*probe
	for _, b := range f.Brokers {
		if b.Cluster == nil {
			continue
		}
		for _, m := range b.Cluster.Members {
			if m.State == "alive" && !m.Draining {
				probes = append(probes,
					&probe{broker: m.Name, startID: m.StartID, flag: httpFlag, address: m.HTTP, alive: true},
					&probe{broker: m.Name, startID: m.StartID, flag: kafkaFlag, address: m.Kafka, alive: true})
			}
		}
	}
	f.runProbes(ctx, probes)
}

// probeRegistry tries the brokers that the registry lists although they are not members. On a copy, those are the
// original's.
func (f *Facts) probeRegistry(ctx context.Context) {
	if f.Database == nil || len(f.probes) == 0 {
		return
	}

	var probes []*probe
	for _, b := range f.Database.Registry {
		probes = append(probes, &probe{broker: b.Name, startID: b.StartID.String(), flag: httpFlag, address: b.HTTP})
	}
	f.runProbes(ctx, probes)
}

func (f *Facts) runProbes(ctx context.Context, probes []*probe) {
	var running errgroup.Group
	running.SetLimit(maxProbes)
	for _, p := range probes {
		if p.address == "" || f.probeOf(p.startID, p.flag).address != "" {
			continue
		}
		f.probes = append(f.probes, p)
		running.Go(func() error {
			p.err = p.run(ctx)
			return nil
		})
	}
	_ = running.Wait()
}

// probeOf returns an empty probe if there was none.
func (f *Facts) probeOf(startID, flag string) *probe {
	for _, p := range f.probes {
		if p.startID == startID && p.flag == flag {
			return p
		}
	}
	return &probe{}
}

func (p *probe) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	if p.flag == kafkaFlag {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", p.address)
		if err != nil {
			return err
		}
		return conn.Close()
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.address+"/health/ready", http.NoBody)
	if err != nil {
		return err
	}
	request.Header.Set(peer.ReceiverHeader, p.startID)

	// The request has no token, and certificates seldom name the advertised address.
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	p.misdirected = response.StatusCode == http.StatusMisdirectedRequest
	p.healthy = response.StatusCode == http.StatusOK && response.Header.Get(peer.ReceiverHeader) == p.startID
	return response.Body.Close()
}

// addresses finds advertised addresses that do not lead to their broker.
func addresses(f *Facts) []Finding {
	var out []Finding
	var unreached []string
	for _, p := range f.probes {
		switch {
		case !p.alive || f.wasRestarted(p):
		case p.misdirected:
			out = append(out, found("wrong-address", "%s advertises %s, but another broker responds there",
				p.broker, p.address))
		case p.err == nil:
		case f.shouldReach(p):
			finding := found("wrong-address", "%s advertises %s, which does not respond: %v",
				p.broker, p.address, p.err)
			out = append(out, finding.with("Open that port, or set %s to the broker's outer address.", p.flag))
		default:
			unreached = append(unreached, p.broker+" at "+p.address)
		}
	}

	if len(unreached) > 0 {
		out = append(out, found("address-not-reached", "this host cannot reach %s", strings.Join(unreached, ", ")))
	}
	return out
}

// wasRestarted recognizes a killed broker that is still listed beside its successor.
func (f *Facts) wasRestarted(p *probe) bool {
	return slices.ContainsFunc(f.probes, func(other *probe) bool {
		return other.broker == p.broker && other.startID != p.startID && other.alive && other.healthy
	})
}

// shouldReach reports whether this host is on the network for which an address is meant: it reaches the same listener
// of another broker. A loopback address for Kafka may be meant for the machine around a container.
func (f *Facts) shouldReach(p *probe) bool {
	if host, _, _ := net.SplitHostPort(p.address); p.flag == kafkaFlag && isLoopbackHost(host) {
		return false
	}
	return slices.ContainsFunc(f.probes, func(other *probe) bool { return other.flag == p.flag && other.err == nil })
}
