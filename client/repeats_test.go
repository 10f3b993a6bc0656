package client

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A connection that has served before is where net/http repeats a GET by itself.
func TestAnAutoAckPopIsSentOnce(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	pops := make(chan *http.Request, 10)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				in := bufio.NewReader(conn)
				for {
					request, err := http.ReadRequest(in)
					if err != nil {
						return
					}
					if request.URL.Path != "/api/v1/resources/queues" {
						pops <- request
						return // it may have been committed
					}
					_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 13\r\n\r\n{\"queues\":[]}")
				}
			}()
		}
	}()
	c := newClient(t, Config{URLs: []string{"http://" + listener.Addr().String()}})
	_, err = c.Queues(t.Context())
	require.NoError(t, err)
	_, err = c.Pop(t.Context(), PopRequest{Queue: "q", AutoAck: true})
	var lost *LostAnswerError
	require.ErrorAs(t, err, &lost)
	require.Len(t, pops, 1)
	request := <-pops
	require.Zero(t, request.ContentLength)
	require.Empty(t, request.TransferEncoding)
}

func TestServerErrorsOfCallsThatMustNotBeRepeated(t *testing.T) {
	t.Parallel()
	pop := func(t *testing.T, status int, body string) (second *fake, err error) {
		first, second := newFake(t, status, body), newFake(t, 204, "")
		c := newClient(t, Config{URLs: []string{first.URL, second.URL}})
		passOver(c, 1)
		_, err = c.Pop(t.Context(), PopRequest{Queue: "q", AutoAck: true})
		return second, err
	}
	for status, body := range map[int]string{500: `{"error":"pop failed"}`, 502: "pool", 503: "", 504: ""} {
		second, err := pop(t, status, body)
		var lost *LostAnswerError
		require.ErrorAs(t, err, &lost, "a proxy or a broker may say so after the commit")
		require.Empty(t, second.got())
	}
	second, err := pop(t, 500, `{"error":"pool"}`)
	require.NoError(t, err, "a broker without a connection to its database has taken nothing")
	require.Len(t, second.got(), 1)
}

// A frozen broker takes connections and never answers.
func TestAcksLeaveAFrozenBroker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, frozenRequests := withFrozenBroker(t, `[{"success":true}]`)
		began := time.Now()
		for range 2 {
			_, err := c.AckBatch(t.Context(), "", []Ack{{TransactionID: "t", PartitionID: "p", base: frozenURL}})
			require.NoError(t, err)
		}

		require.Equal(t, 1700*time.Millisecond, time.Since(began))
		require.EqualValues(t, 3, frozenRequests.Load(), "one ack and two liveness checks")
	})
}

func TestProbesEndWithTheClient(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*Client){"closed": (*Client).Close, "dropped": func(*Client) {}} {
		synctest.Test(t, func(t *testing.T) {
			var requests atomic.Int32
			transport := handlerTransport(func(w http.ResponseWriter, _ *http.Request) {
				requests.Add(1)
				w.WriteHeader(http.StatusBadGateway)
			})
			c, err := New(Config{
				URLs: []string{frozenURL, healthyURL}, HTTP: &http.Client{Transport: transport}, Rounds: 1,
				Logger: slog.New(slog.DiscardHandler),
			})
			require.NoError(t, err)
			_, err = c.Queues(t.Context())
			require.Error(t, err)

			time.Sleep(time.Minute)
			synctest.Wait()
			require.Greater(t, requests.Swap(0), int32(10))
			end(c)
			runtime.GC()
			time.Sleep(time.Minute)
			require.Zero(t, requests.Load(), name)
		})
	}
}

const frozenURL, healthyURL = "http://frozen", "http://healthy"

// withFrozenBroker returns a client of two in-memory brokers, and the number of requests to the frozen one.
func withFrozenBroker(t *testing.T, healthyResponse string) (*Client, *atomic.Int32) {
	var frozenRequests atomic.Int32
	transport := handlerTransport(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Host == "frozen" {
			frozenRequests.Add(1)
			<-r.Context().Done()
			return
		}
		_, _ = w.Write([]byte(healthyResponse))
	})
	config := Config{URLs: []string{frozenURL, healthyURL}, HTTP: &http.Client{Transport: transport}}
	return newClient(t, config), &frozenRequests
}

func TestPasswordsOfURLsAreNotShown(t *testing.T) {
	t.Parallel()
	withPassword := func(url string) string { return "http://user:hunter2@" + url[len("http://"):] }
	ill, dead := newFake(t, 500, "{}"), deadURL(t)
	c := newClient(t, Config{URLs: []string{withPassword(ill.URL), withPassword(dead)}, Rounds: 1})
	_, unreachable := c.Queues(t.Context())
	_, lost := c.Pop(t.Context(), PopRequest{Queue: "q", AutoAck: true})
	for _, err := range []error{unreachable, lost} {
		require.ErrorContains(t, err, "user:xxxxx@")
		require.NotContains(t, err.Error(), "hunter2")
	}
	user, password, _ := (&http.Request{Header: ill.last(t).Header}).BasicAuth()
	require.Equal(t, []string{"user", "hunter2"}, []string{user, password}, "but sent")
	for _, h := range c.Admin().Health(t.Context()) {
		require.NotContains(t, h.URL+h.Err.Error(), "hunter2")
	}
	for _, bad := range []string{"ftp://u:hunter2@h", "http://u:hunter2@", "http://u:hunter2@h?x=1", "http://u:hunter2/@h", "http://u:hunter2@h:x"} {
		_, err := New(Config{URLs: []string{bad}})
		require.Error(t, err)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestClock(t *testing.T) {
	t.Parallel()
	f := newFakeFunc(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", "Sat, 05 Apr 2031 06:07:08 GMT")
	})
	got, err := newClient(t, Config{URLs: []string{deadURL(t), f.URL}}).Admin().Clock(t.Context())
	require.NoError(t, err)
	require.Equal(t, "2031-04-05T06:07:08Z", got.UTC().Format(time.RFC3339))
}

// A broker that has lost its database answers, and others have not.
func TestWhatABrokerCannotStoreGoesToAnother(t *testing.T) {
	t.Parallel()
	ill := newFake(t, 201, `[{"index":0,"message_id":"m","transaction_id":"a","queueName":"q","status":"queued"},
		{"index":1,"message_id":"","transaction_id":"b","queueName":"q","status":"failed"}]`)
	well := newFake(t, 201, `[{"index":0,"message_id":"n","transaction_id":"b","queueName":"q","status":"queued"}]`)
	c := newClient(t, Config{URLs: []string{ill.URL, well.URL}})
	queue := "q"
	for firstChoice(c, queue+"\x00") != ill.URL { // the one that the client prefers for it
		queue += "q"
	}
	got, err := c.Push(t.Context(), []Item{{Queue: queue, TransactionID: "a"}, {Queue: queue}})
	require.NoError(t, err)
	require.Equal(t, []string{"m", "n"}, []string{got[0].MessageID, got[1].MessageID})
	require.Equal(t, 1, got[1].Index)
	require.Contains(t, well.last(t).Body, `"transactionId":"b"`)
	require.NotContains(t, well.last(t).Body, `"transactionId":"a"`)
	require.Equal(t, well.URL, firstChoice(c, ""), "the next call does not begin with it")
}

// The caller's time may be over before anybody has asked whether the broker lives.
func TestAFrozenBrokerIsFoundOutByCallsThatWaitNoLonger(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, _ := withFrozenBroker(t, `{"queues":[]}`)
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, err := c.Queues(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)

		time.Sleep(time.Second)
		synctest.Wait()
		require.Equal(t, healthyURL, firstChoice(c, ""))
		_, err = c.Queues(t.Context())
		require.NoError(t, err)
	})
}

// Who is refused after a lost answer may have been heard the first time.
func TestARefusalAfterALostAnswerIsDoubtful(t *testing.T) {
	t.Parallel()
	lost := newFake(t, 502, "")
	c := newClient(t, Config{URLs: []string{lost.URL, newFake(t, 200, `[{"success":false,"error":"invalid or expired lease"}]`).URL}})
	got, err := c.Ack(t.Context(), "", Ack{TransactionID: "t", PartitionID: "p", base: lost.URL})
	require.ErrorIs(t, err, ErrOutcomeUnknown)
	require.True(t, got.Doubtful)

	gone := newFake(t, 404, `{"error":"Message not found"}`)
	c = newClient(t, Config{URLs: []string{gone.URL}})
	var refused *Error
	_, err = c.ReplayDeadLetter(t.Context(), Replay{ID: "7"})
	require.ErrorAs(t, err, &refused)
	c = newClient(t, Config{URLs: []string{lost.URL, gone.URL}})
	var maybe *LostAnswerError
	_, err = c.ReplayDeadLetter(t.Context(), Replay{ID: "7"})
	require.ErrorAs(t, err, &maybe, "that call has probably moved it")
}
