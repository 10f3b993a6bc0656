package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"waggle/client/internal/router"
	"waggle/client/internal/winddown"
	"waggle/fault"
	"waggle/internal/domain/compact"
	"waggle/internal/domain/discoverywire"
	"waggle/internal/domain/filterhint"
	"waggle/internal/domain/longpoll"
)

const (
	// maxAnswer bounds what is read of one answer; brokers cut theirs well below it.
	maxAnswer = 256 << 20
	// maxErrorText bounds how much of an answer without "error" is shown.
	maxErrorText = 300
)

// call is one request, however often it is tried.
type call struct {
	method string
	// path begins with a slash, is escaped, and carries the query.
	path string
	body []byte
	// compactBody is set if body is a compact push request instead of JSON.
	compactBody bool
	// key chooses the preferred broker, unless first is the name of a link.
	key   string
	first string
	// compact accepts the binary encoding. ifBroker restricts the request to one broker process.
	compact  bool
	ifBroker string
	// messages is set for a push, pop, ack or extension. Their refusals are classified; see refusal.go.
	messages bool
	// pops is set if the response may lease messages.
	pops bool
	// waits is set for a pop that waits and carries no acks. poll is set while a worker can end it.
	waits bool
	poll  *longPoll
	// token, if set, replaces the client's current one.
	token string
	// once forbids a repeat after the request may have taken effect.
	once bool
	// requestID, if set, lets the client ask for the outcome of such a request; see outcome.go.
	requestID string
	// timeout bounds one attempt; zero means the configured one.
	timeout time.Duration
	// wrote, when set, counts how often it was sent to one broker.
	wrote *atomic.Int32
	// itemsLock, when set, guards the items of a push, and is held by its caller; see releaseItems.
	itemsLock *sync.Mutex
}

// answer is a 2xx answer. Body is empty for 204.
type answer struct {
	status int
	body   []byte
	// compact is set for a binary body. instance identifies the broker process.
	compact  bool
	instance string
	// compactV2 is set as well if the body has version 2 of the encoding.
	compactV2 bool
	// compactV3 is set in addition to both for version 3, which extends version 2.
	compactV3 bool
	// from is the broker that gave it.
	from *router.Link
	// date is the header of that name.
	date string
	// warnings are the Waggle-Warning headers.
	warnings []string
	// takesDelay is set if the broker says that it takes delayed pushes.
	takesDelay bool
	// takesCompactPush is set if the broker says that it reads compact push requests.
	takesCompactPush bool
	// longWaits is set if the broker says that it allows long polls.
	longWaits bool
	// nothingWaits is set if the broker lets the acks of these messages wait for others.
	nothingWaits bool
	// outcome is the header Waggle-Outcome.
	outcome string
	// again says that an earlier try may have taken effect.
	again bool
}

func (c *Client) try(ctx context.Context, s *router.Link, k call) (*answer, error) {
	timeout := k.timeout
	if timeout <= 0 {
		timeout = c.config.Timeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	var body io.Reader
	if k.body != nil {
		body = bytes.NewReader(k.body)
	} else if k.once && k.method == http.MethodGet {
		// A GET is repeated by the transport itself when a kept-alive connection breaks, but not with a body that it
		// cannot have twice. This one is empty: nothing of it is sent.
		body = io.NopCloser(strings.NewReader(""))
	}
	if k.wrote != nil {
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { k.wrote.Add(1) }})
	}
	if strings.HasPrefix(s.Base, "https:") {
		ctx = s.Distance.Measure(ctx)
	}
	req, err := http.NewRequestWithContext(ctx, k.method, s.Base+k.path, body)
	if err != nil {
		return nil, fmt.Errorf("build request: %w", shorten(err))
	}
	if k.compactBody {
		req.Header.Set("Content-Type", compact.PushMediaType)
	} else if k.body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	req.Header.Set("User-Agent", userAgent)
	req.Header.Set("Waggle-Worker", processName())
	req.Header.Set("Accept", "application/json")
	if k.compact {
		req.Header.Set("Accept", compact.Accept)
	}
	if k.ifBroker != "" {
		req.Header.Set(compact.IfBrokerHeader, k.ifBroker)
	}
	if !k.once {
		// Known to the transport, never sent: lets it replay the request when a kept-alive connection was closed.
		req.Header["X-Idempotency-Key"] = nil
	}
	token := cmp.Or(k.token, c.token.get())
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	if c.config.Tenant != "" {
		req.Header.Set(TenantHeader, c.config.Tenant)
	}
	if k.poll != nil {
		k.poll.token.Store(&token)
		k.poll.setHeaders(ctx, req.Header)
	}
	if k.requestID != "" {
		req.Header.Set(discoverywire.RequestIDHeader, k.requestID)
	}

	watch := c.router.Watch(s, req.Header, k.repeat(), giveUp)
	defer watch.End()
	if k.wrote != nil && !watch.IsTrusted { // an attempt may have waited for a token or a check since its choice
		return nil, router.ErrUnproven
	}
	sent := time.Now()
	resp, err := s.HTTP.Do(req)
	if err != nil {
		if errors.Is(context.Cause(ctx), router.ErrSilent) {
			return nil, router.ErrSilent
		}
		if failed, ok := errors.AsType[*url.Error](err); ok {
			failed.URL, failed.Err = s.Shown+k.path, c.mask.Error(failed.Err)
		}
		return nil, err
	}
	defer resp.Body.Close()
	if err := watch.Responded(resp); err != nil {
		return nil, err
	}
	if k.pops && resp.StatusCode == http.StatusOK {
		winddown.Delivering(ctx)
		winddown.NoteWaited(ctx, sent, resp.Header.Get(longpoll.WaitedHeader))
		if k.poll != nil {
			k.poll.responded()
		}
	}
	if k.pops && resp.StatusCode/100 == 2 {
		filterhint.Report(ctx, resp.Header.Get(filterhint.Header))
	}
	content, err := readAll(resp)
	if err != nil {
		return nil, fmt.Errorf("read response: %w", err)
	}
	takesCompactPush := resp.Header.Get(compact.PushHeader) != ""
	if resp.StatusCode/100 == 2 {
		mediaType := resp.Header.Get("Content-Type")
		isV3 := mediaType == compact.MediaTypeV3
		isV2 := mediaType == compact.MediaTypeV2 || isV3
		return &answer{
			status: resp.StatusCode, body: content, from: s, date: resp.Header.Get("Date"),
			compact: mediaType == compact.MediaType || isV2, compactV2: isV2, compactV3: isV3,
			longWaits:    resp.Header.Get(longpoll.LongHeader) != "",
			nothingWaits: resp.Header.Get(longpoll.ShareAcksHeader) != "",
			warnings:     resp.Header.Values("Waggle-Warning"),
			outcome:      resp.Header.Get(discoverywire.OutcomeHeader),
			instance:     resp.Header.Get(compact.BrokerHeader),
			takesDelay:   resp.Header.Get("Waggle-Delayed-Push") == "true", takesCompactPush: takesCompactPush,
		}, nil
	}

	refused := refusal(k.method, s.Shown+k.path, resp.StatusCode, content)
	refused.takesCompactPush = takesCompactPush
	if k.messages {
		c.classify(refused, content)
	}
	return nil, refused
}

// readAll takes the memory for an answer of known length at once.
func readAll(resp *http.Response) ([]byte, error) {
	var content bytes.Buffer
	if resp.ContentLength > 0 {
		content.Grow(int(min(resp.ContentLength, maxAnswer)) + bytes.MinRead)
	}
	_, err := content.ReadFrom(io.LimitReader(resp.Body, maxAnswer))
	return content.Bytes(), err
}

// doJSON decodes the answer into out.
func (c *Client) doJSON(ctx context.Context, k call, out any) (*answer, error) {
	got, err := c.do(ctx, k)
	if err != nil || got.status == http.StatusNoContent {
		return got, err
	}
	if err := json.Unmarshal(got.body, out); err != nil {
		err = fmt.Errorf("decode response to %s %s: %w", k.method, k.path, err)
		if k.once && k.method != http.MethodGet {
			return nil, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
		}
		return nil, err
	}
	return got, nil
}

func refusal(method, shownURL string, status int, content []byte) *Error {
	e := &Error{Method: method, URL: shownURL, Status: status}
	var body struct {
		Error  any    `json:"error"`
		Code   string `json:"code"`
		Reason string `json:"reason"`
		Detail string `json:"detail"`
	}
	if json.Unmarshal(content, &body) == nil {
		e.Code, e.Reason, e.Detail = body.Code, body.Reason, body.Detail
		if text, ok := body.Error.(string); ok {
			e.Message = text
			return e
		}
	}
	var items []wirePushResult // a failed spool write during push maintenance
	if json.Unmarshal(content, &items) == nil && len(items) > 0 && !slices.ContainsFunc(items, func(r wirePushResult) bool { return r.Code != items[0].Code }) {
		e.Message, e.Reason, e.Detail = "push failed", items[0].Code, items[0].Detail
		return e
	}
	e.Message = strings.TrimSpace(string(content[:min(len(content), maxErrorText)]))
	return e
}

// noDatabase is what a broker answers that got no connection to its database, and so has done nothing.
const noDatabase = "pool"

// neverHappened tells failures before a broker did anything from all others: a broker can lose the answer to its commit,
// and a proxy that of the broker.
func neverHappened(err error) bool {
	var refused *Error
	if errors.As(err, &refused) {
		switch cmp.Or(refused.Code, refused.Message) {
		case "kv_unavailable", "kv_disabled", "timers_unavailable", "timers_disabled", "schedules_unavailable", "ephemeral_unavailable", "ephemeral_disabled", "owner_moved":
			return true
		}
		if refused.Reason == fault.SpoolFull || refused.Reason == fault.SpoolError || isUnreadable(err) {
			return true
		}
		return refused.Status == http.StatusInternalServerError && refused.Message == noDatabase && refused.Reason != fault.OutcomeUnknown
	}
	if errors.Is(err, router.ErrOtherBroker) || errors.Is(err, router.ErrUnproven) {
		return true
	}
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// isUnreadable reports whether a broker could not read tiered messages. It has applied nothing, and is healthy.
func isUnreadable(err error) bool {
	reason := CauseOf(err).Reason
	return reason == fault.ObjectStoreUnavailable || reason == fault.ObjectDamaged
}

// shorten drops the method and URL that net/http puts in front; the URL stands beside it already.
func shorten(err error) error {
	var wrapped *url.Error
	if errors.As(err, &wrapped) {
		return wrapped.Err
	}
	return err
}

// userAgent has the version of version.txt, by which `waggle migrate plan` tells the releases of workers apart.
const userAgent = "waggle-go/0.8.0"
