package outbox

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/feature"
	"waggle/feature/outbox/store"
)

const (
	maxReplayIDs = 1000
	// maxReplayText bounds a topic pattern and a row ID, in bytes.
	maxReplayText = 1024
	// maxWildcards keeps a pattern within what PostgreSQL compiles quickly.
	maxWildcards = 16
)

var wildcard = regexp.MustCompile(`\*+`)

func badReplay(format string, args ...any) error {
	return feature.Refuse(http.StatusBadRequest, "connectors_bad_request", format, args...)
}

// checkReplay refuses an outbox that keeps no rows, and an invalid request.
func (r *Relay) checkReplay(request client.OutboxReplay) error {
	const remedy = "to deliver messages that a queue still holds again, run `waggle seek`"
	if r.Table.Own == nil {
		return feature.Refuse(http.StatusConflict, "outbox_not_replayable", "the built-in outbox deletes the rows "+
			"that it relays; to keep them, use your own table with `after: mark`; "+remedy)
	}
	if r.Config.After == "delete" {
		return feature.Refuse(http.StatusConflict, "outbox_not_replayable", "the outbox deletes the rows "+
			"that it relays; to keep them, set `after: mark`; "+remedy)
	}

	switch {
	case request.IDs != nil && len(request.IDs) == 0:
		return badReplay("ids is empty; list the rows, or leave the field out")
	case request.Topic == "" && request.Since.IsZero() && request.Until.IsZero() && len(request.IDs) == 0:
		return badReplay("select rows with topic, since, until or ids; the topic ** selects all")
	case !request.Until.IsZero() && !request.Since.Before(request.Until):
		return badReplay("since must be before until")
	case len(request.IDs) > maxReplayIDs:
		return badReplay("more than %d ids; split the replay", maxReplayIDs)
	case isBadText(request.Topic) || slices.ContainsFunc(request.IDs, isBadText):
		return badReplay("the topic and each ID must be at most %d bytes without control characters", maxReplayText)
	case len(wildcard.FindAllString(request.Topic, -1)) > maxWildcards:
		return badReplay("the topic has more than %d wildcards; use a simpler pattern", maxWildcards)
	case request.DryRun && request.Cursor != "":
		return badReplay("a dry run takes no cursor")
	case !request.DryRun && request.ReplayID == uuid.Nil:
		return badReplay("replayId is missing; choose a random UUID, and send it with every request of this replay")
	}
	return nil
}

func isBadText(text string) bool {
	return len(text) > maxReplayText || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl)
}

// topicExpression translates a topic pattern into a regular expression of PostgreSQL, in which a dot also matches a
// line break. An empty pattern stays empty.
func topicExpression(pattern string) string {
	if pattern == "" {
		return ""
	}

	literals := wildcard.Split(pattern, -1)
	expression := "^" + regexp.QuoteMeta(literals[0])
	for i, stars := range wildcard.FindAllString(pattern, -1) {
		if stars == "*" {
			expression += "[^.]*"
		} else {
			expression += ".*"
		}
		expression += regexp.QuoteMeta(literals[i+1])
	}
	return expression + "$"
}

// formatCursor encodes the rows that remain.
func formatCursor(span store.Span) string { return fmt.Sprintf("%d:%d", span.First, span.Last) }

func parseCursor(cursor string) (store.Span, error) {
	firstText, lastText, _ := strings.Cut(cursor, ":")
	first, firstErr := strconv.ParseInt(firstText, 10, 64)
	last, lastErr := strconv.ParseInt(lastText, 10, 64)
	if firstErr != nil || lastErr != nil {
		return store.Span{}, badReplay("the cursor is invalid; send the one from the previous response")
	}
	return store.Span{First: first, Last: last}, nil
}
