package cli

import (
	"fmt"
	"io"
	"math/rand"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/quick"
	"time"

	"waggle/cli/internal/value"

	"github.com/stretchr/testify/require"
)

func TestQueueOptionValues(t *testing.T) {
	t.Parallel()
	for pair, want := range map[string]string{
		"leaseTime=30s": "30", "leaseTime=30": "30", "retentionSeconds=7d": "604800", "ttl=1.5 Days": "129600",
		"minPopWaitTime=2s": "2000", "futureMs=1m": "60000", "futureSeconds=1w1s": "604801",
		"retentionEnabled=TRUE": "true", "deadLetterQueue=False": "false", "retentionSinkHold=TRUE": `"TRUE"`, "other=7d": `"7d"`,
	} {
		name, text, _ := strings.Cut(pair, "=")
		got, err := value.Option(name, text)
		require.NoError(t, err, pair)
		require.Equal(t, want, string(got), pair)
	}
	for _, text := range []string{"500ms", "1M", "1month", "soon", "99999w", "1d2", " "} {
		_, err := parseOptions([]string{"retentionSeconds=" + text})
		require.ErrorContains(t, err, "option retentionSeconds: ", text)
	}
}

func TestDurationsAcceptDays(t *testing.T) {
	t.Parallel()
	require.NoError(t, quick.Check(func(days uint16, rest uint32) bool {
		got, err := readDuration(fmt.Sprintf("%dd%s", days, time.Duration(rest)))
		return err == nil && got == time.Duration(days)*24*time.Hour+time.Duration(rest)
	}, &quick.Config{Rand: rand.New(rand.NewSource(1))}))
	f, requests := noting(t, `[]`)
	requireCode(t, ExitDone, run(t, "", "group", "lagging", "--min-lag", "1d", "--url", f.URL))
	require.Contains(t, (*requests)[0], "minLagSeconds=86400")
}

func FuzzPosition(f *testing.F) {
	for _, seed := range []string{"1w 2d ago", "2031-04-05 06:07+02", "NEW", "99999w"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := parsePosition("--to", text); err != nil {
			require.ErrorContains(t, err, "--to")
		} else if got.age != 0 {
			again, err := parsePosition("--to", got.age.String())
			require.NoError(t, err)
			require.Equal(t, got, again)
		}
	})
}

func TestSeekAndPopAcceptTheSamePositions(t *testing.T) {
	t.Parallel()
	cases := map[string][2]string{
		"ALL": {"1970-01-01", "subscriptionMode=all"}, "beginning": {"1970-01-01", "subscriptionMode=all"},
		"new": {"toEnd", "subscriptionMode=new"}, "End": {"toEnd", "subscriptionMode=new"},
	}
	for _, text := range []string{"2031-04-05", "2031-04-05 00:00", "2031-04-05 02:00:00.000+02", "2031-04-05t00:00:00z", "7d", "1 week ago"} {
		cases[text] = [2]string{"2031-04-05T00:00:00.000000Z", url.QueryEscape("2031-04-05T00:00:00Z")}
	}
	for text, want := range cases {
		f, requests := noting(t, `{"success":true,"at":"2031-04-12T00:00:00Z"}`)
		requireCode(t, ExitDone, run(t, "", "seek", "q", "--to", text, "--url", f.URL))
		require.Contains(t, (*requests)[1], want[0], text)
		requireCode(t, ExitDone, run(t, "", "pop", "q", "--group", "g", "--from", text, "--url", f.URL))
		require.Contains(t, strings.Join((*requests)[2:], "\n"), want[1], text)
	}
}

func TestPopReportsMissingQueue(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]string{
		"queue_not_found": "waggle: queue q did not exist; check the name with `waggle queue list`\n", "partition_not_found": "",
	} {
		f := newFake(t)
		f.answer = func(w http.ResponseWriter, r *http.Request, _ []byte) bool {
			if r.URL.Path != "/api/v1/status/delivery" || len(f.pops) > 0 {
				return false
			}
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprintf(w, `{"error":"not found","code":%q}`, code)
			return true
		}
		require.Equal(t, outcome{stderr: want}, run(t, "", "pop", "q", "--group", "g", "--url", f.URL))
	}
}

func TestQueueListRecountsSmallQueues(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.answer = func(w http.ResponseWriter, r *http.Request, _ []byte) bool {
		response := `{"id":"1","partitions":[{}],"totals":{"total":1000,"pending":990,"processing":10}}`
		if r.URL.Path == "/api/v1/resources/queues" {
			response = `{"queues":[{"id":"1","name":"fresh"},{"id":"2","name":"large","partitions":5000}]}`
		}
		_, _ = io.WriteString(w, response)
		return true
	}
	got := run(t, "", "queue", "list", "--url", f.URL)
	require.Regexp(t, `fresh +- +- +1 +1000 +1000 +10 `, got.stdout)
	require.Contains(t, got.stderr, "counts for 1 of 2 queues are from the last statistics pass")
	require.Len(t, f.bodies, 3, "the list, the small queue and the pending messages")
}
