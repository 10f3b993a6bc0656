package browsertest_test

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// tab is a page in headless Chromium. Any console error other than a 4xx or 5xx page fails the test.
type tab struct {
	*testing.T
	ctx  context.Context
	base string
}

func openTab(t *testing.T, base string) tab {
	path, err := exec.LookPath(cmp.Or(os.Getenv("CHROMIUM"), "chromium"))
	if err != nil {
		t.Skip("SKIPPED: the dashboard's browser tests; install chromium or set CHROMIUM")
	}
	limited, cancel := context.WithTimeout(context.Background(), 4*time.Minute)
	allocator, stop := chromedp.NewExecAllocator(limited, append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.WSURLReadTimeout(time.Minute),
		chromedp.DisableGPU, chromedp.Flag("no-sandbox", os.Geteuid() == 0), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))...)
	ctx, closeTab := chromedp.NewContext(allocator)
	var listening sync.WaitGroup
	t.Cleanup(func() { closeTab(); stop(); cancel(); listening.Wait() })
	require.NoError(t, chromedp.Do(ctx, chromedp.EmulateViewport(1280, 900)))
	console := chromedp.Console(ctx)
	listening.Go(func() {
		for m, err := range console {
			if err == nil && (m.Type == "error" || m.Type == chromedp.ConsoleException) {
				assert.Regexp(t, "status of (40[01349]|50[03])", m.Text)
			}
		}
	})
	return tab{t, ctx, base}
}

func (b tab) evaluate(script string) string {
	b.Helper()
	result, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](script, chromedp.EvalAwaitPromise))
	require.NoError(b, err)
	return result
}

func (b tab) open(page string) {
	b.Helper()
	require.NoError(b, chromedp.Do(b.ctx, chromedp.Navigate(b.base+page)))
}

// click follows the first link or button with this text.
func (b tab) click(label string) {
	b.Helper()
	b.evaluate(fmt.Sprintf(`window.left = true; [...document.querySelectorAll("a, button")].find(e => e.textContent === %q).click(); ""`, label))
	testkit.Eventually(b.T, "the next page has loaded", func() bool {
		loaded, _ := chromedp.Run(b.ctx, chromedp.Evaluate[bool](`!window.left && document.readyState === "complete"`))
		return loaded
	})
}

func (b tab) fill(name, value string) {
	b.Helper()
	b.evaluate(fmt.Sprintf(`document.getElementsByName(%q)[0].value = %q`, name, value))
}

// shows waits, without reloading, until the page's text matches.
func (b tab) shows(pattern string) {
	b.Helper()
	var text string
	for range testkit.Polls(80*time.Second, 200*time.Millisecond) {
		text = b.evaluate("document.body.innerText")
		if regexp.MustCompile(pattern).MatchString(text) {
			return
		}
	}
	b.Fatalf("no %s in:\n%s", pattern, text)
}

// offScreen lists the text and the controls that end beyond the window, or that take sideways scrolling to see.
const offScreen = `[...document.querySelectorAll("html, header, .scroll, pre, td, td *, .buttons *, .field *, figure")]
	.filter(e => e.getBoundingClientRect().right > innerWidth + 1 ||
		e.matches("html, header, .scroll, pre") && e.scrollWidth > e.clientWidth + 1)
	.slice(0, 3).map(e => location + " " + e.outerHTML.slice(0, 200)).join("\n")`

// checkPhoneLayout fails if the page does not fit a phone's width, or if its header takes more than one row.
func (b tab) checkPhoneLayout() {
	b.Helper()
	require.NoError(b, chromedp.Do(b.ctx, chromedp.EmulateViewport(360, 740)))
	assert.Empty(b, b.evaluate(offScreen))
	assert.Equal(b, "true", b.evaluate(`String(document.querySelector("header").offsetHeight < 80)`), "header height")

	const visibleLinks = `String([...document.querySelectorAll("nav a")].every(a => a.checkVisibility()))`
	b.evaluate(`document.querySelector(".menu").click(); ""`)
	assert.Equal(b, "true", b.evaluate(visibleLinks), "the menu opens")
	b.evaluate(`document.querySelector(".menu").click(); ""`)

	require.NoError(b, chromedp.Do(b.ctx, chromedp.EmulateViewport(1280, 900)))
	assert.Equal(b, "true", b.evaluate(visibleLinks), "a wide window always shows the menu")
}

// checkAccessibility checks the layout on a phone, and runs axe.
func (b tab) checkAccessibility() {
	b.Helper()
	b.checkPhoneLayout()

	axe, err := os.ReadFile(testkit.Path(b, "bin/node_modules/axe-core/axe.min.js"))
	if err != nil {
		b.Log("SKIPPED: the accessibility check; run deploy/dev/ensure-axe.sh")
		return
	}
	assert.Empty(b, b.evaluate(string(axe)+`; axe.run().then(r => r.violations.filter(v => ["serious", "critical"].includes(v.impact))
		.map(v => [location, v.id, v.nodes[0].html].join(" ")).join("\n"))`))
}
