package dashboard

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// One page of dead letters, and so one action on its matches, ends at the first of these limits.
const (
	maxLetters     = 5000
	maxLetterBytes = 32 << 20
	letterScanTime = 2 * time.Second
)

// letterFilters are the parameters that narrow the dead letters. "flow" is a flow's ID, or the whole header waggle-flow
// of one job. "error" is the first line of an error, or its signature.
var letterFilters = []string{"queue", "group", "task", "search", "flow", "error", "after"}

var idOrNumber = regexp.MustCompile(`\b[0-9a-f]{8}[0-9a-f-]*|\d+(?:\.\d+)*`)

func firstErrorLine(l *client.DeadLetterMessage) string {
	return cmp.Or(errorLine(l.Error), "(no error text)")
}

// signature makes errors equal that differ only in IDs and numbers.
func signature(line string) string { return idOrNumber.ReplaceAllString(line, "#") }

// findLetters returns the newest dead letters that match the parameters, with the totals of its scans.
func (v *visit) findLetters() (found client.FoundDeadLetters, _ error) {
	search := client.DeadLetterSearch{
		Queue: v.param("queue"), Group: v.param("group"), Task: v.param("task"),
		Contains: cmp.Or(v.param("search"), v.param("flow")), After: v.param("after"),
	}

	for began, bytes := time.Now(), 0; ; {
		search.Limit = maxLetters - len(found.Messages)
		part, err := v.client.Admin().SearchDeadLetters(v.ctx, search)
		if err != nil {
			return found, err
		}

		for i := range part.Messages {
			if letter := &part.Messages[i]; v.letterMatches(letter) {
				found.Messages = append(found.Messages, *letter)
				bytes += len(letter.Data) + len(letter.Error)
			}
		}
		found.Scanned += part.Scanned
		found.Unreadable += part.Unreadable
		found.NextAfter, search.After = part.NextAfter, part.NextAfter

		isFull := len(found.Messages) >= maxLetters || bytes >= maxLetterBytes
		if found.NextAfter == "" || isFull || time.Since(began) >= letterScanTime {
			return found, nil
		}
	}
}

// letterMatches applies the filters that the API does not have.
func (v *visit) letterMatches(l *client.DeadLetterMessage) bool {
	if flow := v.param("flow"); flow != "" && !strings.HasPrefix(l.Headers[taskinfo.FlowHeader]+"/", flow+"/") {
		return false
	}

	wanted := v.param("error")
	if wanted == "" {
		return true
	}
	line := firstErrorLine(l)
	return line == wanted || signature(line) == wanted
}

// hasAny reports whether one of the parameters has a value.
func (v *visit) hasAny(names ...string) bool {
	for _, name := range names {
		if v.param(name) != "" {
			return true
		}
	}
	return false
}

// describeScan says how much has been searched, and whether that was everything.
func describeScan(found *client.FoundDeadLetters) string {
	summary := fmt.Sprintf("%s found in %s searched", number(len(found.Messages)).Text, number(found.Scanned).Text)
	if found.NextAfter != "" {
		summary += "; older ones remain"
	}
	if found.Unreadable > 0 {
		summary += "; this broker cannot decrypt " + number(found.Unreadable).Text
	}
	return summary
}
