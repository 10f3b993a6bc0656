package grant

import (
	"context"
	"strings"

	"waggle/internal/domain/retryqueue"
)

var likeEscaper = strings.NewReplacer(`\`, `\\`, `%`, `\%`, `_`, `\_`)

// Inspectable returns LIKE patterns for the queues that the request may inspect, or nil if it may inspect all. A
// statement that lists or sums queues applies them before its limit, with this condition:
//
//	($1::text[] is null or q.name like any ($1))
func Inspectable(ctx context.Context) []string {
	const inspectors = Inspect | Manage
	access := From(ctx)
	if access.all || access.everywhere&inspectors != 0 {
		return nil
	}

	patterns := []string{}
	for _, granted := range access.rules() {
		if granted.action&inspectors == 0 {
			continue
		}
		name, isPrefix := strings.CutSuffix(string(granted.name), "*")
		name = likeEscaper.Replace(name)
		if isPrefix {
			patterns = append(patterns, name+"%")
		} else {
			patterns = append(patterns, name, retryqueue.Name(name, "_%"))
		}
	}
	return patterns
}
