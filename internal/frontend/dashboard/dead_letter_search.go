package dashboard

import (
	"fmt"

	"waggle/client"
)

// searchDeadLetters shows the matches of one scan. It offers no action on a whole queue, which would also reach the
// dead letters that do not match.
func (v *visit) searchDeadLetters(queue, group, contains string) {
	v.final = true
	found, err := v.client.SearchDeadLetters(v.ctx, client.DeadLetterSearch{
		Queue: queue, Group: group, Contains: contains, After: v.param("after"), Limit: letterSample,
	})
	if !v.ok(err) {
		return
	}

	s := v.letterTable(found.Messages)
	s.Title = fmt.Sprintf("%s found in %s searched", number(len(found.Messages)).Text, number(found.Scanned).Text)
	if found.Unreadable > 0 {
		s.Title += "; this broker cannot decrypt " + number(found.Unreadable).Text
	}
	s.Empty = "None has this text in its error, payload, key, headers or transaction ID. Case matters."

	if v.param("after") != "" {
		s.Links = append(s.Links, link("Newest", v.here("after", "", "offset", "")))
	}
	if found.NextAfter != "" {
		s.Links = append(s.Links, link("Continue the search", v.here("after", found.NextAfter, "offset", "")))
	}
}
