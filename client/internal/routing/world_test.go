package routing

import (
	"encoding/json"
	"net/netip"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/discoverywire"
)

const (
	urlA, urlB, urlC = "http://10.0.0.1:6632", "http://10.0.0.2:6632", "http://10.0.0.3:6632"
	step             = 10 * time.Millisecond
)

// process is what listens at an address.
type process struct {
	url, id string
	// cluster is what its proofs depend on.
	cluster string
	unready string
	// latency is how long its responses take. A frozen one has none.
	latency  time.Duration
	isFrozen bool
	// isOld stands for 0.7.0, and isProxy for a proxy in front of the first broker.
	isOld, isProxy bool
	isUnlisted     bool
	probes, lists  int
}

// world runs a table against simulated brokers, on a simulated clock.
type world struct {
	*Table
	t         *testing.T
	now       time.Time
	processes map[string]*process // by address and port
	brokers   []*process
	names     map[string][]netip.AddrPort
	pending   []event
	log       []string
	verdicts  []Verdict
}

type event struct {
	at  time.Time
	run func()
}

func newWorld(t *testing.T, urls ...string) *world { return newWorldOf(t, true, urls...) }

func newWorldOf(t *testing.T, discovery bool, urls ...string) *world {
	w := &world{t: t, now: time.Unix(1e9, 0), processes: map[string]*process{}, names: map[string][]netip.AddrPort{}}
	config := Config{Discovery: discovery, DownFor: 5 * time.Second}
	for _, text := range urls {
		config.URLs = append(config.URLs, parseURL(t, text))
	}

	w.Table = New(config, w.now)
	return w
}

func parseURL(t *testing.T, text string) *url.URL {
	parsed, err := url.Parse(text)
	require.NoError(t, err)
	return parsed
}

// listen puts a process at the URL's address, without making it a member of the cluster.
func (w *world) listen(text string) *process {
	p := &process{url: text, id: text + "#" + w.now.Format(time.StampMilli)[7:], cluster: "ours"}
	w.processes[parseURL(w.t, text).Host] = p
	return p
}

func (w *world) start(urls ...string) (last *process) {
	for _, text := range urls {
		w.stop(text)
		last = w.listen(text)
		w.brokers = append(w.brokers, last)
	}
	return last
}

func (w *world) stop(text string) {
	delete(w.processes, parseURL(w.t, text).Host)
	w.brokers = slices.DeleteFunc(w.brokers, func(p *process) bool { return p.url == text })
}

func (w *world) at(text string) *process { return w.processes[parseURL(w.t, text).Host] }

func (w *world) addressOf(r *Route) string {
	if r.Dial.IsValid() {
		return r.Dial.String()
	}
	if addresses := w.names[r.URL.Hostname()]; len(addresses) > 0 {
		return addresses[0].String()
	}
	return r.URL.Host
}

func (w *world) listOf(self *process) discoverywire.List {
	list := discoverywire.List{Self: self.id, Challenge: "c" + w.now.Format("150405.000")}
	for _, p := range w.brokers {
		if !p.isUnlisted {
			proof := p.cluster + p.url + list.Challenge
			list.Brokers = append(list.Brokers, discoverywire.Broker{
				ID: p.id, URL: p.url, Ready: p.unready == "" && !p.isFrozen, Proof: proof,
			})
		}
	}
	return list
}

func (w *world) versionOf(p *process) (version string) {
	if p.isOld {
		return ""
	}
	for _, broker := range w.listOf(p).Brokers {
		version += broker.ID
		if broker.Ready {
			version += "+"
		}
	}
	return version
}

// exchange calls done with the process that responds on the route, or with nil.
func (w *world) exchange(r *Route, done func(*process)) {
	p := w.processes[w.addressOf(r)]
	switch {
	case p == nil:
		w.pending = append(w.pending, event{w.now, func() { done(nil) }})
	case p.isFrozen || p.latency > ProbeTimeout:
		w.pending = append(w.pending, event{w.now.Add(ProbeTimeout), func() { done(nil) }})
	default:
		w.pending = append(w.pending, event{w.now.Add(p.latency), func() { done(p) }})
	}
}

func (w *world) probe(probe Probe) {
	if p := w.processes[w.addressOf(probe.Route)]; p != nil {
		p.probes++
	}
	w.exchange(probe.Route, func(p *process) {
		var answer Answer
		if p != nil {
			answer = Answer{IsAnswered: true, Version: w.versionOf(p)}
		}
		if p != nil && !p.isOld {
			answer.Unready, answer.BrokerID, answer.Proof = p.unready, p.id, p.cluster+p.url+probe.Challenge
		}
		w.Probed(probe, answer, w.now)
	})
}

func (w *world) list(r *Route) {
	w.exchange(r, func(p *process) {
		if p == nil || r.Origin == Learned && p.id != r.BrokerID() {
			w.ListFailed(r, false, w.now)
			return
		}

		p.lists++
		if p.isOld {
			w.Listed(r, List{}, Connection{}, w.now)
			return
		}
		if p.isProxy {
			p = w.brokers[0]
		}
		body, err := json.Marshal(w.listOf(p))
		require.NoError(w.t, err)
		list, err := ParseList(body)
		require.NoError(w.t, err)
		connection := Connection{
			Remote:     netip.MustParseAddrPort(w.addressOf(r)),
			Advertised: []netip.Addr{netip.MustParseAddr(list.SelfHost())},
		}
		w.Listed(r, list, connection, w.now)
	})
}

// pass lets time go by. It ticks only when the table has asked for that.
func (w *world) pass(d time.Duration) {
	for end := w.now.Add(d); ; w.now = w.now.Add(step) {
		for rounds := 0; w.settle(); rounds++ {
			require.Less(w.t, rounds, 100, "the table never rests")
		}
		if !w.now.Before(end) {
			return
		}
	}
}

func (w *world) settle() (isBusy bool) {
	events := w.pending
	w.pending = nil
	for _, e := range events {
		if e.at.After(w.now) {
			w.pending = append(w.pending, e)
			continue
		}
		e.run()
		isBusy = true
	}
	if w.WakeAt().IsZero() || w.WakeAt().After(w.now) {
		return isBusy
	}

	work := w.Tick(w.now)
	for _, probe := range work.Probes {
		w.probe(probe)
	}
	for _, r := range work.Lists {
		w.list(r)
	}
	for _, r := range work.Lookups {
		w.LookedUp(r, w.names[r.URL.Hostname()], w.now)
	}
	for _, change := range work.Changes {
		direction := "down "
		if change.Reason == "" {
			direction = "up "
		}
		w.log = append(w.log, direction+change.Route.Name)
	}
	w.verdicts = append(w.verdicts, work.Checked...)
	return true
}

// request makes one that is served at once, fails over, and returns the name of the route that has served it.
func (w *world) request(key string) string {
	defer w.pass(0)
	var tried []*Route
	for {
		r := w.Choose(Wish{Key: key}, tried, w.now)
		if r == nil {
			return ""
		}
		if p := w.processes[w.addressOf(r)]; p != nil && !p.isFrozen {
			w.Heard(r, w.versionOf(p), w.now)
			return r.Name
		}
		w.Failed(r, w.now, false, "refused")
		tried = append(tried, r)
	}
}

// used returns the routes that many keys prefer, sorted.
func (w *world) used() (names []string) {
	for key := range 200 {
		names = append(names, w.Choose(Wish{Key: string(rune('A' + key))}, nil, w.now).Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// order returns all routes that a request would try.
func (w *world) order(wish Wish) (names []string) {
	var tried []*Route
	for r := w.Choose(wish, nil, w.now); r != nil; r = w.Choose(wish, tried, w.now) {
		tried = append(tried, r)
		names = append(names, r.Name)
	}
	return names
}

func (w *world) route(name string) *Route {
	at := slices.IndexFunc(w.routes, func(r *Route) bool { return r.Name == name })
	require.NotEqual(w.t, -1, at, "there is no route %s", name)
	return w.routes[at]
}

// cluster returns a client that was given A, and has learned B and C.
func cluster(t *testing.T) *world {
	w := newWorld(t, urlA)
	w.start(urlA, urlB, urlC)
	w.request("")
	require.Equal(t, []string{urlA, urlB, urlC}, w.used())
	return w
}
