package routing

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhichBrokersAreLearned(t *testing.T) {
	t.Parallel()
	const proxy = "http://10.0.0.9:6632"
	for name, test := range map[string]struct {
		seed   string
		change func(*world)
		want   []string
	}{
		"all of the cluster":       {urlA, func(*world) {}, []string{urlA, urlB}},
		"none behind a proxy":      {proxy, func(w *world) { w.listen(proxy).isProxy = true }, []string{proxy}},
		"none behind a path":       {urlA + "/waggle", func(*world) {}, []string{urlA + "/waggle"}},
		"none from 0.7.0":          {urlA, func(w *world) { w.at(urlA).isOld = true }, []string{urlA}},
		"not one of 0.7.0":         {urlA, func(w *world) { w.at(urlB).isOld = true }, []string{urlA}},
		"not an unreachable one":   {urlA, func(w *world) { w.at(urlB).latency = time.Hour }, []string{urlA}},
		"not one that is starting": {urlA, func(w *world) { w.at(urlB).unready = "starting" }, []string{urlA}},
		"not another cluster's": {urlA, func(w *world) {
			id := w.at(urlB).id
			other := w.listen(urlB)
			other.cluster, other.id = "theirs", id
		}, []string{urlA}},
		"not a copy's": {urlA, func(w *world) { w.listen(urlB).id = "copy" }, []string{urlA}},
		"none without TLS": {"https://10.0.0.1:6632", func(w *world) {
			w.start("https://10.0.0.1:6632")
		}, []string{"https://10.0.0.1:6632"}},
		"none twice, and without the password": {
			"http://user:secret@10.0.0.1:6632", func(*world) {}, []string{"http://user:secret@10.0.0.1:6632", urlB},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, test.seed)
			w.start(urlA, urlB)
			test.change(w)

			w.request("")
			w.pass(time.Minute)
			require.Equal(t, test.want, w.order(Wish{}))
			require.Empty(t, w.log)
		})
	}
}

func TestAClientWithoutDiscoveryAsksNothing(t *testing.T) {
	t.Parallel()
	w := newWorldOf(t, false, "http://brokers:6632")
	w.names["brokers"] = addresses(1, 2)
	w.start(urlA, urlB)

	w.request("")
	w.pass(time.Minute)
	require.Equal(t, []string{"http://brokers:6632"}, w.order(Wish{}))
	require.Zero(t, w.at(urlA).lists+w.at(urlA).probes+w.at(urlB).probes)
}

func TestAProxyIsAskedRarely(t *testing.T) {
	t.Parallel()
	w := newWorld(t, urlC)
	w.start(urlA)
	proxy := w.listen(urlC)
	proxy.isProxy = true

	for range 60 {
		w.start(urlB) // changes the version
		w.request("")
		w.pass(time.Second)
	}
	require.Equal(t, 1, proxy.lists)
	w.pass(indirectFor)
	require.Equal(t, 2, proxy.lists)
}

func TestAChangingListIsReadFourTimesASecond(t *testing.T) {
	t.Parallel()
	w := newWorld(t, urlA)
	w.start(urlA)
	for i := range 100 {
		w.Heard(w.route(urlA), fmt.Sprint(i), w.now)
		w.pass(step)
	}
	require.Equal(t, 5, w.at(urlA).lists)
}

func TestAnIdleClientOutlivesAllItsBrokers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, urlA)
	w.start(urlA)
	w.request("")

	previous := urlA
	for _, next := range []string{urlB, urlC} {
		w.start(next)
		w.at(previous).unready = "draining"
		w.pass(5 * time.Second)
		require.Equal(t, []string{next}, w.used())
		w.stop(previous)
		w.pass(time.Minute)
		previous = next
	}
	require.Equal(t, urlC, w.request("q"))
	require.Equal(t, []string{"down " + urlA, "down " + urlB}, w.log)

	w.pass(forgetAfter)
	require.Len(t, w.Routes(), 2, "the configured route stays")
}

func TestAClientFindsAClusterThatHasRestartedWithoutItsSeed(t *testing.T) {
	t.Parallel()
	w := cluster(t)
	for _, url := range []string{urlA, urlB, urlC} {
		w.stop(url)
	}
	w.pass(time.Minute)
	require.Empty(t, w.request("q"))

	w.start(urlB)
	w.request("q")
	w.pass(hurriedProbeDelay)
	require.Equal(t, urlB, w.request("q"))
}

func TestARestartedBrokerIsUsedUnderItsNewID(t *testing.T) {
	t.Parallel()
	w := cluster(t)
	w.pass(time.Second)
	restarted := w.start(urlB)

	w.request("")
	require.Equal(t, restarted.id, w.route(urlB).BrokerID())
	require.Contains(t, w.used(), urlB)
}

func TestTrustInAnAddressLapses(t *testing.T) {
	t.Parallel()
	w := cluster(t)
	w.pass(time.Minute)
	require.Equal(t, 1, w.at(urlB).probes, "the lists renew it")

	w.now = w.now.Add(trustFor) // the process was suspended
	w.listen(urlB).cluster = "theirs"
	require.Equal(t, []string{urlA}, w.order(Wish{}))
	w.pass(0)
	require.Equal(t, []string{urlA, urlC}, w.order(Wish{}))
}

func TestABrokerThatOthersCannotHearStaysInUse(t *testing.T) {
	t.Parallel()
	w := newWorld(t, urlA)
	w.start(urlA, urlB)
	w.request("")
	w.route(urlB).listing.askedAt = w.now.Add(time.Hour) // only A is asked
	w.route(urlB).listing.notBefore = w.now.Add(time.Hour)

	w.at(urlB).isUnlisted = true
	w.pass(2 * forgetAfter)
	require.Equal(t, []string{urlA, urlB}, w.used())
	require.Empty(t, w.log)
}

func TestOtherNamesOfABrokerAreRecognized(t *testing.T) {
	t.Parallel()
	w := newWorld(t, urlA, "http://b:6632")
	w.names["b"] = addresses(2)
	w.start(urlA, urlB)

	w.request("")
	require.Equal(t, []string{urlA, "http://b:6632"}, w.order(Wish{}))
}

func TestAnAddressIsHeldToTheConfiguredCertificateName(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "https://brokers")
	w.names["brokers"] = []netip.AddrPort{netip.MustParseAddrPort("10.0.0.1:443")}
	w.start("https://10.0.0.1:443", "https://10.0.0.2:8443")

	w.request("")
	require.Equal(t, []string{"https://brokers", "https://brokers:8443 at 10.0.0.2:8443"}, w.order(Wish{}))
}

func addresses(hosts ...int) (all []netip.AddrPort) {
	for _, host := range hosts {
		all = append(all, netip.MustParseAddrPort(fmt.Sprintf("10.0.%d.%d:6632", host/256, host%256)))
	}
	return all
}

func TestANameWithSeveralAddresses(t *testing.T) {
	t.Parallel()
	const name = "http://brokers:6632"
	first, second := name+" at 10.0.0.1:6632", name+" at 10.0.0.2:6632"
	for title, test := range map[string]struct {
		addresses []netip.AddrPort
		want      []string
	}{
		"counts as several":         {addresses(1, 2), []string{first, second}},
		"skips an unreachable one":  {addresses(1, 3), []string{first}},
		"stays if none is answered": {addresses(3, 4), []string{name}},
		"stays with one per family": {append(addresses(1), netip.MustParseAddrPort("[fd00::1]:6632")), []string{name}},
	} {
		t.Run(title, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, name)
			w.names["brokers"] = test.addresses
			w.listen(urlA).isOld = true
			w.listen(urlB).isOld = true

			w.pass(time.Minute)
			require.Equal(t, test.want, w.used())
			require.Empty(t, w.log)

			w.names["brokers"] = nil
			w.pass(lookUpEvery)
			require.Equal(t, test.want, w.used(), "a failed lookup changes nothing")

			w.names["brokers"] = addresses(2)
			w.pass(lookUpEvery)
			require.Equal(t, []string{name}, w.order(Wish{}))
		})
	}
}

func TestRoutesAreBounded(t *testing.T) {
	t.Parallel()
	w := newWorld(t, urlA)
	w.start(urlA)
	for host := range 300 {
		w.start("http://" + addresses(host + 2)[0].String())
	}

	w.request("")
	require.Len(t, w.Routes(), 1+maxFound)
}

func TestABrokerThatHadNoListIsAskedOnceItHasOne(t *testing.T) {
	t.Parallel()
	w := newWorld(t, urlA)
	w.start(urlA)
	w.request("")

	w.start(urlA).isOld = true // or it has started without its database
	w.pass(time.Minute)
	require.Equal(t, 1, w.at(urlA).lists)

	w.start(urlA, urlB)
	w.request("")
	require.Equal(t, []string{urlA, urlB}, w.used())
}

func TestAProxyIsAskedAgainAlthoughTheListIsTheSame(t *testing.T) {
	t.Parallel()
	w := newWorld(t, urlC)
	w.start(urlA)
	w.listen(urlC).isProxy = true

	for range 6 {
		w.request("")
		w.pass(time.Minute)
	}
	require.Equal(t, 2, w.at(urlC).lists)
}

func TestABrokerIsLearnedWhenItsNameFails(t *testing.T) {
	t.Parallel()
	const named = "http://a:6632"
	w := newWorld(t, named)
	w.names["a"] = addresses(1)
	w.start(urlA, urlB)
	w.request("")

	w.names["a"] = addresses(9)
	w.pass(time.Minute)
	require.Equal(t, []string{urlA, urlB}, w.used())

	w.names["a"] = addresses(1)
	w.pass(time.Minute)
	require.Equal(t, []string{urlB, named}, w.used())
}
