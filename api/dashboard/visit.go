package dashboard

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"waggle/api/auth"
	"waggle/api/inprocess"
	"waggle/client"
	"waggle/internal/domain/audit"
)

// localHost stands for this broker in API calls.
const localHost = "this-broker"

// visit is one request and the page that it builds.
type visit struct {
	*dashboard
	page
	ctx         context.Context
	w           http.ResponseWriter
	r           *http.Request
	client      *client.Client
	name, token string
	status      int
	// With authentication, either user or refusal says what the token is worth.
	user    *auth.Identity
	refusal *auth.Refusal
	// next, if set, replaces the page by a redirect.
	next string
	// download, if set, replaces the page by a job's result.
	download []byte
	// lagNote dates a cached group list.
	lagNote string
	// changes lists the options that an action has set, for the log.
	changes string
	// repeated says that an earlier request has run the action of this form.
	repeated bool
	// changed counts the dead letters that an action has replayed or deleted.
	changed int
	// leftLetters are the IDs of those that it could not.
	leftLetters []string
	// pausedSet is nil until the page needs it.
	pausedSet *pausedSet
}

func (d *dashboard) begin(w http.ResponseWriter, r *http.Request, name string) (v *visit, end func()) {
	v = &visit{dashboard: d, w: w, r: r, name: name, token: withoutBearer(r.Header.Get("Authorization"))}
	if cookie, err := r.Cookie(cookieName); err == nil && !isCredential(v.token) { // a proxy's takes precedence
		v.token, v.SignedIn = cookie.Value, true
	}
	ctx, timeout, scheme := r.Context(), pageTimeout, "http://"
	if v.posted() {
		// A second click abandons the first request, whose action must not stop halfway.
		ctx, timeout = context.WithoutCancel(ctx), actionTimeout
	}
	if r.TLS != nil {
		scheme = "https://" // the client then sends no token to a peer without TLS
	}
	v.ctx, end = context.WithTimeout(ctx, timeout)
	if d.verifier != nil {
		v.user, v.refusal = d.verifier.Authorize(v.ctx, auth.Public, []string{"Bearer " + v.token})
	}
	v.client, _ = client.New(client.Config{URLs: []string{scheme + localHost}, Token: "set by RoundTrip", Rounds: 1, Timeout: timeout, HTTP: &http.Client{Transport: v}})
	return v, end
}

// RoundTrip sends an API request as the user, to this broker or to a peer.
func (v *visit) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(audit.Through(r.Context(), audit.Dashboard))
	if r.Header.Del("Authorization"); v.token != "" {
		r.Header.Set("Authorization", "Bearer "+v.token)
	}
	for _, tenant := range v.r.Header.Values(client.TenantHeader) {
		r.Header.Add(client.TenantHeader, tenant)
	}
	if r.URL.Host != localHost {
		return v.peers.RoundTrip(r)
	}
	r.Host, r.RemoteAddr = v.r.Host, v.r.RemoteAddr
	r.Header[audit.ForwardedForHeader] = v.r.Header[audit.ForwardedForHeader]
	return inprocess.Transport{Handler: v.api, Stopped: v.ctx.Err}.RoundTrip(r)
}

// call uses a route below /api/v1/ that the Go client lacks.
func call[T any](v *visit, method, path, body string) (result T, err error) {
	request, err := http.NewRequestWithContext(v.ctx, method, "http://"+localHost+"/api/v1/"+strings.TrimPrefix(path, "./"), strings.NewReader(body))
	if err != nil {
		return result, err
	}
	response, err := v.RoundTrip(request)
	if err != nil {
		return result, err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusBadRequest {
		var failure struct{ Error, Code, Reason, Detail string }
		_ = json.NewDecoder(response.Body).Decode(&failure) // the status is enough
		return result, &client.Error{Status: response.StatusCode, Message: failure.Error, Code: failure.Code, Reason: failure.Reason, Detail: failure.Detail}
	}
	err = json.NewDecoder(response.Body).Decode(&result)
	return result, err
}

func get[T any](v *visit, path string, query ...string) (T, error) {
	return call[T](v, http.MethodGet, href(path, query...), "")
}

func refuse(status int, message string) error { return &client.Error{Status: status, Message: message} }

// ok reports whether err is nil, and otherwise shows the page's first error.
func (v *visit) ok(err error) bool {
	if err == nil || v.Error != "" {
		return err == nil
	}
	v.status, v.Error = v.explain(err)
	return false
}

// permitted is ok for a part of the page that is omitted if the role may not see it.
func (v *visit) permitted(err error) bool { return !errors.Is(err, client.ErrForbidden) && v.ok(err) }

func (v *visit) posted() bool             { return v.r.Method == http.MethodPost }
func (v *visit) param(name string) string { return v.r.Form.Get(name) }

// href returns a relative address from pairs of parameter names and values.
func href(name string, pairs ...string) string { return withQuery(name, url.Values{}, pairs) }

// here returns the current address with some parameters changed.
func (v *visit) here(pairs ...string) string {
	return withQuery(v.name, v.r.URL.Query(), append(pairs, "done", ""))
}

func withQuery(name string, query url.Values, pairs []string) string {
	for pair := range slices.Chunk(pairs, 2) {
		if query.Del(pair[0]); pair[1] != "" {
			query.Set(pair[0], pair[1])
		}
	}
	return strings.TrimSuffix("./"+name+"?"+query.Encode(), "?")
}

var pageName = regexp.MustCompile(`^\./[a-z-]*$`)

// back returns the dashboard page that the parameter "back" names. It never leads elsewhere.
func (v *visit) back(pairs ...string) string {
	name, text, _ := strings.Cut(v.param("back"), "?")
	query, err := url.ParseQuery(text)
	if err != nil || !pageName.MatchString(name) {
		return href("", pairs...)
	}
	return withQuery(name[2:], query, pairs)
}
