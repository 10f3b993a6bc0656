// Package dashboard serves the web dashboard. It is a client of the broker's HTTP API with the user's own token, so it has no
// permissions of its own. All pages are directly below /ui/ and link relatively, which makes them work under any path prefix.
package dashboard

import (
	"cmp"
	"context"
	"embed"
	"html/template"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/client"
	"waggle/feature/submission"
	"waggle/internal/lib/browser"
)

const (
	policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

	pageTimeout, actionTimeout = 8 * time.Second, time.Minute
	maxFormBytes               = 1 << 20
)

//go:embed assets page.html
var files embed.FS

var layout = template.Must(
	template.New("page.html").Funcs(template.FuncMap{"phrases": phrases}).ParseFS(files, "page.html"),
)

// Reason is one cause of a backlog.
type Reason struct {
	// Text and Remedy are for people.
	Text, Remedy string
	// Blocks says that messages are not advancing.
	Blocks bool
	// Routine says that healthy groups have this reason too.
	Routine bool
}

// Diagnose explains a group's backlog. The delivery state may be nil.
type Diagnose func(ctx context.Context, c *client.Client, queue, group string) (*client.Delivery, []Reason, error)

// DiagnoseJob explains why one job has not been delivered.
type DiagnoseJob func(ctx context.Context, c *client.Client, job client.JobRef) ([]Reason, error)

// Config holds what the dashboard uses.
type Config struct {
	// API serves this broker's routes.
	API http.Handler
	// Peers reaches the other brokers.
	Peers http.RoundTripper
	// Verifier tells which actions to offer a user. It is nil without authentication.
	Verifier *auth.Verifier
	// Submissions keeps a form from taking effect twice.
	Submissions *submission.Log
	// Logger receives a line for each action.
	Logger *zap.Logger
	// Diagnose fills the page of a group.
	Diagnose Diagnose
	// DiagnoseJob fills the page of a queued job.
	DiagnoseJob DiagnoseJob
}

type dashboard struct {
	api         http.Handler
	logger      *zap.Logger
	diagnose    Diagnose
	diagnoseJob DiagnoseJob
	peers       http.RoundTripper
	verifier    *auth.Verifier
	submissions *submission.Log
	lag         lagCache
}

// A route with a parent is not in the menu.
type route struct {
	name, title, parent string
	show                func(*visit)
}

var routes = []route{
	{"", "Overview", "", (*visit).overview},
	{"tasks", "Tasks", "", (*visit).tasks},
	{"task", "Task", "tasks", (*visit).task},
	{"limits", "Limits", "tasks", (*visit).limits},
	{"jobs", "Jobs", "tasks", (*visit).jobList},
	{"queues", "Queues", "", (*visit).queues},
	{"queue", "Queue", "queues", (*visit).queue},
	{"latest", "Latest value of a key", "queues", (*visit).latest},
	{"messages", "Messages", "", (*visit).messages},
	{"message", "Message", "messages", (*visit).message},
	{"groups", "Consumer groups", "", (*visit).groups},
	{"group", "Consumer group", "groups", (*visit).group},
	{"job", "Job", "groups", (*visit).job},
	{"flows", "Flows", "", (*visit).flows},
	{"flow", "Flow", "flows", (*visit).flow},
	{"dead-letters", "Dead letters", "", (*visit).deadLetters},
	{"dead-letter", "Dead letter", "dead-letters", (*visit).deadLetter},
	{"timers", "Timers", "", (*visit).timers},
	{"timer", "Timer", "timers", (*visit).timer},
	{"schedules", "Schedules", "", (*visit).schedules},
	{"schedule", "Schedule", "schedules", (*visit).schedule},
	{"kv", "Key-value store", "", (*visit).keyValues},
	{"key", "Key", "kv", (*visit).key},
	{"ephemeral", "Ephemeral queues", "", (*visit).ephemeral},
	{"connectors", "Outboxes and connectors", "", (*visit).connectors},
	{"api-keys", "API keys", "", (*visit).apiKeys},
	{"audit", "Audit trail", "", (*visit).auditTrail},
	{"cluster", "Cluster", "", (*visit).cluster},
	{"do", "Confirm", "do", (*visit).act},
	{"sign-in", "Sign in", "sign-in", (*visit).signIn},
	{"sign-out", "Sign out", "sign-out", (*visit).signOut},
}

// New serves / and /ui/, and passes all other requests to the API.
func New(config Config) http.Handler {
	return &dashboard{
		api: config.API, logger: config.Logger, peers: config.Peers,
		diagnose: config.Diagnose, diagnoseJob: config.DiagnoseJob,
		verifier: config.Verifier, submissions: config.Submissions, lag: lagCache{lists: map[string]cachedList{}},
	}
}

func (d *dashboard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, inside := strings.CutPrefix(r.URL.Path, "/ui/")
	prefix, below := unstrippedPrefix(r)
	if prefix != "" {
		name, inside = below, true
	}
	if !inside && (r.Method != http.MethodGet || name != "/" && name != "/ui") {
		d.api.ServeHTTP(w, r)
		return
	}
	if r.ContentLength != 0 {
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(actionTimeout))
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
	for header, value := range map[string]string{"Content-Security-Policy": policy, "X-Content-Type-Options": "nosniff", "Referrer-Policy": "same-origin", "Cache-Control": "no-store"} {
		w.Header().Set(header, value)
	}
	if r.Method == http.MethodPost {
		r = withBrowsersHost(r)
	}
	switch {
	case !inside:
		redirect(w, strings.TrimSuffix("ui/?"+r.URL.RawQuery, "?"))
	case r.Method == http.MethodPost && browser.IsCrossOrigin(r):
		d.render(w, http.StatusForbidden, crossOriginPage(r))
	case strings.HasPrefix(name, "assets/"):
		http.ServeFileFS(w, r, files, name)
	case prefix != "":
		d.render(w, http.StatusNotFound, prefixPage(prefix))
	case r.ParseForm() != nil:
		http.Error(w, "the form is malformed or exceeds 1 MiB", http.StatusBadRequest)
	default:
		d.servePage(w, r, name)
	}
}

// redirect keeps the address relative, unlike http.Redirect.
func redirect(w http.ResponseWriter, to string) {
	w.Header().Set("Location", to)
	w.WriteHeader(http.StatusSeeOther)
}

func (d *dashboard) servePage(w http.ResponseWriter, r *http.Request, name string) {
	at := slices.IndexFunc(routes, func(r route) bool { return r.name == name })
	if at < 0 {
		http.NotFound(w, r)
		return
	}
	v, end := d.begin(w, r, name)
	defer end()
	v.Title, v.Done = routes[at].title, doneText(v.param("done"))
	for _, item := range routes {
		if item.parent == "" {
			v.Menu = append(v.Menu, cell{Text: item.title, Href: href(item.name), Current: item.name == cmp.Or(routes[at].parent, name)})
		}
	}
	if routes[at].show(v); v.status == http.StatusUnauthorized && name != "sign-in" {
		v.next = href("sign-in", "back", v.here())
	}
	if v.posted() {
		v.forgetCounts()
	}
	if v.next != "" {
		redirect(w, v.next)
		return
	}
	if v.download != nil {
		d.sendResult(w, v.download)
		return
	}
	v.withdrawForbidden()
	v.markPausedLinks()
	d.render(w, cmp.Or(v.status, http.StatusOK), &v.page)
}

func (d *dashboard) render(w http.ResponseWriter, status int, p *page) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	if err := layout.Execute(w, p); err != nil {
		d.logger.Debug("page not sent", zap.Error(err))
	}
}
