package browsertest_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// slowBalancer sends each form to another broker, and never delivers the response to the first.
type slowBalancer struct {
	brokers []*url.URL
	forms   atomic.Int32
	// stored is closed when a broker has handled the first form. A request for /ui/stored waits for that.
	stored chan struct{}
}

func (s *slowBalancer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/ui/stored" {
		select {
		case <-s.stored:
		case <-r.Context().Done():
		}
		return
	}
	if r.Method != http.MethodPost {
		httputil.NewSingleHostReverseProxy(s.brokers[0]).ServeHTTP(w, r)
		return
	}

	number := int(s.forms.Add(1))
	proxy := httputil.NewSingleHostReverseProxy(s.brokers[number%len(s.brokers)])
	if number > 1 {
		proxy.ServeHTTP(w, r)
		return
	}

	proxy.ServeHTTP(httptest.NewRecorder(), r)
	close(s.stored)
	<-r.Context().Done()
}

func TestTwoClicksOnPushSendOneMessage(t *testing.T) {
	cluster := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 2)
	balancer := &slowBalancer{stored: make(chan struct{})}
	for _, m := range cluster {
		address, err := url.Parse(m.URL)
		require.NoError(t, err)
		balancer.brokers = append(balancer.brokers, address)
	}
	server := httptest.NewServer(balancer)
	t.Cleanup(server.Close)
	b := openTab(t, server.URL+"/ui/")

	b.open("do?action=push&back=./queues")
	b.fill("queue", "orders ")
	balancer.forms.Store(1) // the refusal is not delayed
	b.click("Push a message")
	b.shows(`"orders " begins or ends with a space`)
	balancer.forms.Store(0)

	// The script ignores the second click. Unlike a click, submit() bypasses it, as in a browser without scripts.
	b.fill("queue", "orders")
	b.evaluate(`const form = document.querySelector("form.edit");
		addEventListener("submit", event => sessionStorage.ignored = event.defaultPrevented);
		(async () => {
			form.requestSubmit();
			await fetch("stored");
			form.requestSubmit();
			form.submit();
		})(); ""`)
	testkit.Eventually(t, "the form is sent again", func() bool { return balancer.forms.Load() == 2 })
	b.awaitNotice("The message was accepted.")
	require.Equal(t, "true", b.evaluate(`sessionStorage.ignored`))

	state, err := testkit.NewClient(t, cluster[0].URL).Delivery(t.Context(), client.DeliveryQuery{Queue: "orders"})
	require.NoError(t, err)
	require.EqualValues(t, 1, state.Pending)
}

func TestAFormThatIsReachedWithTheBackButtonRunsAgain(t *testing.T) {
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	address, err := url.Parse(m.URL)
	require.NoError(t, err)

	// Browsers may restore a page despite no-store. Headless Chromium does so only without that header.
	proxy := httputil.NewSingleHostReverseProxy(address)
	proxy.ModifyResponse = func(response *http.Response) error {
		response.Header.Del("Cache-Control")
		return nil
	}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)

	b := openTab(t, server.URL+"/ui/")
	push := func() {
		b.fill("queue", "orders")
		b.click("Push a message")
		b.shows("The message was accepted.")
	}

	b.open("do?action=push&back=./queues")
	b.evaluate(`addEventListener("pageshow", event => window.restored = event.persisted); ""`)
	push()
	b.evaluate(`setTimeout(() => history.back()); ""`)
	testkit.Eventually(t, "the form is restored", func() bool {
		restored, _ := chromedp.Run(b.ctx, chromedp.Evaluate[bool](`window.restored`)) // it fails during a navigation
		return restored
	})
	push()

	state, err := testkit.NewClient(t, m.URL).Delivery(t.Context(), client.DeliveryQuery{Queue: "orders"})
	require.NoError(t, err)
	require.EqualValues(t, 2, state.Pending)
}

// awaitNotice tolerates a navigation that is under way.
func (b tab) awaitNotice(notice string) {
	testkit.Eventually(b.T, "the next page has loaded", func() bool {
		shown, _ := chromedp.Run(b.ctx, chromedp.Evaluate[string](`document.querySelector(".good").textContent`))
		return shown == notice
	})
}
