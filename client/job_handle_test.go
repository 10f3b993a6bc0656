package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func handleText(content string) string {
	return "wj1." + base64.RawURLEncoding.EncodeToString([]byte(content))
}

// jobReply is a scripted response. The status 0 is a broken connection.
type jobReply struct {
	status int
	body   string
}

var (
	noGroupReply   = jobReply{404, `{"error":"start its worker","code":"group_not_found"}`}
	noMessageReply = jobReply{404, `{"error":"no such message","code":"message_not_found"}`}
	completedReply = jobReply{200, `{"state":"completed","result":7,"progress":2}`}
)

// jobScript gives its replies in order, and repeats the last.
type jobScript struct {
	replies []jobReply
	queries []string
}

func (s *jobScript) RoundTrip(r *http.Request) (*http.Response, error) {
	reply := s.replies[min(len(s.queries), len(s.replies)-1)]
	s.queries = append(s.queries, r.URL.RawQuery)
	if reply.status == 0 {
		return nil, errors.New("connection reset")
	}
	return &http.Response{StatusCode: reply.status, Body: io.NopCloser(strings.NewReader(reply.body))}, nil
}

func scriptedJob(t *testing.T, spooled bool, replies ...jobReply) (*JobHandle, *jobScript) {
	script := &jobScript{replies: replies}
	c, err := New(Config{URLs: []string{"http://script.invalid"}, Rounds: 1, HTTP: &http.Client{Transport: script}})
	require.NoError(t, err)

	job, err := c.handleOf(jobName{Queue: "q", Group: "g", TransactionID: "t", Spooled: spooled})
	require.NoError(t, err)
	return job, script
}

func TestAHandleHasTheIDOnlyIfThatFindsTheJob(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		status PushStatus
		option SendOption
		want   string
	}{
		{Queued, WithDelay(0), `"id":"m"`},
		{Duplicate, WithDelay(0), `"id":"m"`},
		{Scheduled, WithDelay(time.Hour), `"key":"<ü>","transactionId":"t","messageId":"m"`},
		{Duplicate, WithDelay(time.Hour), `"key":"<ü>","transactionId":"t","messageId":"m"`},
		{Buffered, WithPartition("p"), `"partition":"p","transactionId":"t","messageId":"m","spooled":true`},
	} {
		pushed := fmt.Sprintf(`[{"status":%q,"message_id":"m","timerKey":"k"}]`, test.status)
		scripted, _ := scriptedJob(t, false, jobReply{201, pushed})
		stream := NewStream[int](scripted.client, "q", WithKey("<ü>"))
		job, err := stream.Submit(t.Context(), "", 1, WithTransactionID("t"), test.option)
		require.NoError(t, err)

		encoded, err := json.Marshal(job)
		require.NoError(t, err)
		require.Equal(t, `"`+handleText(`{"queue":"q","group":"__QUEUE_MODE__",`+test.want+`}`)+`"`, string(encoded))
	}
}

func TestAJobThatNoHandleCanNameIsNotSent(t *testing.T) {
	t.Parallel()
	scripted, script := scriptedJob(t, false, jobReply{400, "{}"})
	binaryKey := func(item *Item) { item.Wire = &Wire{Key: []byte{0xff}} }

	for _, option := range []SendOption{WithTransactionID(strings.Repeat("x", 13_000)), binaryKey} {
		_, err := NewStream[int](scripted.client, "q").Submit(t.Context(), "g", 1, option)
		require.ErrorIs(t, err, ErrInvalid)
	}
	require.Empty(t, script.queries)
}

func TestHandlesSurviveTheirString(t *testing.T) {
	t.Parallel()
	text := rapid.StringN(1, 50, -1)
	rapid.Check(t, func(t *rapid.T) {
		item := Item{
			Queue: text.Draw(t, "queue"), TransactionID: text.Draw(t, "transactionId"),
			Key: text.Draw(t, "key"), Partition: rapid.StringN(0, 2, -1).Draw(t, "partition"),
		}
		status := rapid.SampledFrom([]PushStatus{Queued, Buffered}).Draw(t, "status")
		name := nameOf(text.Draw(t, "group"), &item, &PushResult{Status: status, MessageID: text.Draw(t, "id")})

		encoded, err := name.encode()
		require.NoError(t, err)
		parsed, err := parseJobName(encoded)
		require.NoError(t, err)
		require.Equal(t, name, parsed)
	})
}

func TestDamagedHandlesAreRefused(t *testing.T) {
	t.Parallel()
	const valid = `{"queue":"q","group":"g","id":"m"}`
	for _, text := range []string{
		"", "wj1.!", handleText(valid)[4:], handleText(valid)[:20], handleText("null"),
		handleText(valid + strings.Repeat(" ", 13_000)),
		handleText(`{"queue":"q","id":"m"}`),
		handleText(`{"queue":"q","group":"g"}`),
		handleText(`{"queue":"q","group":"g","id":1}`),
		handleText(`{"queue":"q","group":"g","id":"m","transactionId":"t"}`),
	} {
		_, err := new(Client).Job(text)
		require.ErrorIs(t, err, ErrInvalid, "%.80s", text)
	}
}

func FuzzJobHandle(f *testing.F) {
	f.Add(`{"queue":"q","group":"g","id":"m"}`)
	f.Add(`{"queue":"q","group":"g","key":"\u2028","transactionId":"t","spooled":true}`)
	f.Fuzz(func(t *testing.T, content string) {
		for _, text := range []string{content, handleText(content)} {
			job, err := new(Client).Job(text)
			if err != nil {
				require.ErrorIs(t, err, ErrInvalid)
				continue
			}

			name, err := parseJobName(job.String())
			require.NoError(t, err)
			require.Equal(t, job.name, name)
		}
	})
}

func TestAWaitOutlastsTemporaryFailures(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		leased := jobReply{200, `{"state":"leased","progress":1,"partition":"p","offset":0}`}
		job, script := scriptedJob(t, true, noMessageReply, noGroupReply, jobReply{}, jobReply{503, "{}"},
			leased, jobReply{429, `{"code":"too_many_waits"}`}, leased, completedReply)

		var shown []string
		status, err := job.WaitWithProgress(t.Context(), func(p json.RawMessage) { shown = append(shown, string(p)) })
		require.NoError(t, err)
		require.Equal(t, "7", string(status.Result))
		require.Equal(t, []string{"1", "2"}, shown)
		want := []string{"timeout=0&transactionId=t&wait=true", "offset=0&partition=p&timeout=500&wait=true"}
		require.Equal(t, want, script.queries[6:])
	})
}

func TestAWaitThatFailsSaysWhy(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		reply    jobReply
		text     string
		timesOut bool
	}{
		{noGroupReply, "start its worker", true},
		{jobReply{200, `{"state":"ready"}`}, "wait for the job", true},
		{noMessageReply, "no such message", false},
		{jobReply{200, `{}`}, "upgrade all brokers", false},
		{jobReply{503, `{"code":"encryption_key_missing"}`}, "encryption_key_missing", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			job, script := scriptedJob(t, false, test.reply)

			_, err := job.Wait(ctx)
			require.ErrorContains(t, err, test.text)
			require.Equal(t, test.timesOut, errors.Is(err, context.DeadlineExceeded))
			require.Less(t, len(script.queries), 25)
		})
	}
}

func TestASpooledJobIsLookedForUpToHalfAMinute(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		job, _ := scriptedJob(t, true, noMessageReply, jobReply{200, `{"state":"cancelled"}`}, noMessageReply)
		state, err := job.Cancel(t.Context())
		require.NoError(t, err)
		require.Equal(t, JobCancelled, state)

		began := time.Now() // simulated
		_, err = job.Status(t.Context())
		require.ErrorIs(t, err, ErrNotFound)
		require.InDelta(t, 31, time.Since(began).Seconds(), 1)
	})
}
