package task

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
)

// The flow of a handler gets an ID from its job and its content, so a retry repeats the ID only for the same work. Jobs
// outlive releases, so this derivation must not change; see docs/reference/task-routes.md.

// uuidBytes is the length of a UUID with hyphens, the only form that all SDKs recognize.
const uuidBytes = 36

// maxHeaderNames keeps the query of a submit short.
const maxHeaderNames = 16

// derivedID is the ID of a handler's flow.
type derivedID struct {
	id      string
	content string
	origin  client.FlowOrigin
}

// flowIDs counts the flows of one attempt outside its steps, or those of one step. The zero value is ready to use.
type flowIDs struct {
	// step is the step's name, or empty.
	step string

	mu        sync.Mutex // guards what follows
	byName    map[string]int
	byContent map[string]int
	// unconfirmed has the IDs of failed submits, by content.
	unconfirmed map[string][]derivedID
}

// next returns the ID for a flow with this name and digest of its content.
func (f *flowIDs) next(parent, name, content string) derivedID {
	f.mu.Lock()
	defer f.mu.Unlock()

	if kept := f.unconfirmed[content]; len(kept) > 0 {
		f.unconfirmed[content] = kept[1:]
		return kept[0]
	}

	if f.byName == nil {
		f.byName = map[string]int{}
		f.byContent = map[string]int{}
		f.unconfirmed = map[string][]derivedID{}
	}
	origin := client.FlowOrigin{Parent: parent, Earlier: f.byName[name], Equal: f.byContent[content]}
	f.byName[name]++
	f.byContent[content]++

	scope := "flow"
	if f.step != "" {
		scope = "step:" + f.step
	}
	id := digest(fmt.Appendf(nil, "%s\n%s\n%s\n%d", parent, scope, content, origin.Equal))
	return derivedID{id: id, content: content, origin: origin}
}

// keep makes the next submit of an equal flow repeat a failed one, which may have started it.
func (f *flowIDs) keep(failed derivedID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unconfirmed[failed.content] = append(f.unconfirmed[failed.content], failed)
}

// parent names the job. It prefers the transaction ID, which survives a replay, unless a sender may use that again.
func (d *Delivery) parent() string {
	first := jobinfo.OriginalID(d.message.TransactionID, d.Headers[jobinfo.ReplayOfHeader])
	isUUID := len(first) == uuidBytes && uuid.Validate(first) == nil
	isShared := first == uuid.Nil.String() // brokers up to 0.7.0 give it to every job of a flow
	if isUUID && !isShared || strings.HasPrefix(first, "schedule:") {
		return d.Queue + "\n" + first
	}
	return d.Queue + "\n" + d.ID
}

// contentOf returns a digest of the work that the handler has asked for. What middleware adds is not part of it.
func contentOf(stages []stagePlan, o flowOptions) (string, error) {
	described := make([]any, len(stages))
	for i, stage := range stages {
		jobs := make([]any, len(stage.jobs))
		for j, job := range stage.jobs {
			args, err := sortable(job.args)
			if err != nil {
				return "", err
			}
			queue := taskinfo.Queue(job.task.app.name, string(job.priority))
			jobs[j] = []any{queue, job.task.name, job.key, workHeaders(job.headers), args}
		}
		described[i] = []any{stage.single, jobs}
	}

	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode([]any{o.name, o.onFailure == "continue", described}); err != nil {
		return "", err
	}
	return digest(bytes.TrimSpace(text.Bytes())), nil
}

// sortable decodes objects into maps, which are encoded in the order of their keys.
func sortable(text []byte) (value any, _ error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	err := decoder.Decode(&value)
	return value, err
}

// workHeaders leaves out the headers that can differ between attempts if a handler passes its own on.
func workHeaders(given map[string]string) map[string]string {
	headers := map[string]string{}
	for name, value := range given {
		if !strings.HasPrefix(name, "waggle-") && name != "traceparent" && name != "tracestate" {
			headers[name] = value
		}
	}
	return headers
}

// headerNames lists the headers that count as content, for client.FlowOrigin.
func headerNames(stages []stagePlan) string {
	all := map[string]string{}
	for _, stage := range stages {
		for _, job := range stage.jobs {
			maps.Copy(all, workHeaders(job.headers))
		}
	}

	names := slices.Sorted(maps.Keys(all))
	return strings.Join(names[:min(len(names), maxHeaderNames)], "\n")
}

func digest(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}
