package dashboard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// searchDeadLetters shows the matches of one scan. It offers no action on a whole queue, which would also reach the
// dead letters that do not match.
//
// The parameter "flow" is a flow's ID, or the whole header waggle-flow of one job.
func (v *visit) searchDeadLetters(search client.DeadLetterSearch) {
	v.final = true
	flow := v.param("flow")
	search.Contains = cmp.Or(search.Contains, flow)
	search.After, search.Limit = v.param("after"), letterSample
	found, err := v.client.SearchDeadLetters(v.ctx, search)
	if !v.ok(err) {
		return
	}

	if flow != "" {
		id, _, isJob := strings.Cut(flow, "/")
		v.Subtitle = choose(isJob, "Of one job of flow ", "Of flow ") + id
		v.Buttons = []cell{link("Flow", href("flow", "flow", id))}
		found.Messages = slices.DeleteFunc(found.Messages, func(l client.DeadLetterMessage) bool {
			return !strings.HasPrefix(l.Headers[taskinfo.FlowHeader]+"/", flow+"/")
		})
	}
	if search.Queue != "" && search.Contains == "" {
		v.Buttons = []cell{v.button("replay-all", "queue", search.Queue, "group", search.Group, "task", search.Task)}
	}

	s := v.letterTable(found.Messages)
	s.Title = fmt.Sprintf("%s found in %s searched", number(len(found.Messages)).Text, number(found.Scanned).Text)
	if found.Unreadable > 0 {
		s.Title += "; this broker cannot decrypt " + number(found.Unreadable).Text
	}
	s.Empty = "None has this text in its error, payload, key, headers or transaction ID. Case matters."
	if v.param("search") == "" {
		s.Empty = "None matches. They may have been replayed or deleted."
	}

	if v.param("after") != "" {
		s.Links = append(s.Links, link("Newest", v.here("after", "", "offset", "")))
	}
	if found.NextAfter != "" {
		s.Links = append(s.Links, link("Continue the search", v.here("after", found.NextAfter, "offset", "")))
	}
}
