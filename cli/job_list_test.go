package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

func TestBadJobFiltersSendNothing(t *testing.T) {
	t.Parallel()
	f, asked := noting(t, `{}`)
	for _, flags := range []string{
		"--tag order", "--tag =1", "--tag a=1 --tag a=2", "--since soon", "--limit 0", "--limit 100001",
	} {
		got := run(t, "", strings.Fields("job list --app shop "+flags+" --url "+f.URL)...)
		requireCode(t, ExitUsage, got)
		require.Contains(t, got.stderr, strings.Fields(flags)[0])
	}
	require.Empty(t, *asked)
}

func TestJobListContinuesAndPrintsUserTextAsText(t *testing.T) {
	t.Parallel()
	pages := map[string]string{
		"": `{"rows":[],"truncated":true,"nextAfter":"a","unreadable":2}`,
		"a": `{"rows":[{"job":"wj1.x","task":"mail","priority":"low","state":"unread","argumentsOmitted":true,
			"createdAt":"2031-04-05T06:00:00Z"}],"truncated":true,"nextAfter":"b"}`,
		"b": `{"rows":[{"job":"wj1.y","task":"a\u001b[2J","priority":"high","state":"dead_lettered","arguments":{"n":1},
			"tags":{"o":"1,2"},"lastError":"x\ty","createdAt":"2031-04-05T05:00:00Z"}],
			"truncated":true,"nextAfter":"c"}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("tag") == "o=1,2" {
			_, _ = io.WriteString(w, pages[r.FormValue("after")])
		}
	}))
	defer server.Close()
	command := strings.Fields("job list --app shop --tag o=1,2 --limit 2 --url " + server.URL)

	got := run(t, "", append(command, "--handles")...)
	requireCode(t, ExitDone, got)
	require.Contains(t, got.stderr, "2 jobs could not be compared")
	require.Equal(t, []string{
		"CREATED TASK PRIORITY STATE UNTIL TAGS ARGUMENTS ERROR HANDLE",
		"2031-04-05T06:00:00Z mail low unread - - (too large or unreadable) - wj1.x",
		`2031-04-05T05:00:00Z a\u001b[2J high dead_lettered - o=1,2 {"n":1} x\ty wj1.y`,
		"more rows follow; continue with --after c",
	}, squeezedLines(got.stdout))

	var page client.Page[client.ListedJob]
	require.NoError(t, json.Unmarshal([]byte(run(t, "", append(command, "--json")...).stdout), &page))
	require.Len(t, page.Rows, 2)
	require.Equal(t, "c", page.NextAfter)
}

func TestJobStatusShowsTheTask(t *testing.T) {
	t.Parallel()
	f := answering(t, http.StatusOK, `{"state":"unread","progress":null,"result":null,
		"details":{"task":"mail","arguments":{"to":"ann"},"tags":{"b":"2","a":"1"},"flow":"f-1"}}`)

	got := run(t, "", "job", "status", "--queue", "q", "--id", "i", "--url", f.URL)
	requireCode(t, ExitDone, got)
	want := []string{"state unread", "task mail", `arguments {"to":"ann"}`, "tags a=1, b=2", "flow f-1"}
	require.Equal(t, want, squeezedLines(got.stdout))
}

// squeezedLines removes the padding of a table.
func squeezedLines(text string) (lines []string) {
	for line := range strings.Lines(text) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return lines
}
