package cli

import (
	"strings"

	"waggle/client"
)

// splitTopics reads the value of --topics. An empty text is the empty list.
func splitTopics(text string) []string {
	if text == "" {
		return []string{}
	}

	patterns := strings.Split(text, ",")
	for i := range patterns {
		patterns[i] = strings.TrimSpace(patterns[i])
	}
	return patterns
}

// describeFilter names the topics and the filter of a group that has one of them.
func describeFilter(settings client.GroupSettings) string {
	var parts []string
	if !settings.Topics.IsZero() {
		parts = append(parts, "topics "+settings.Topics.String())
	}
	if settings.Filter != "" {
		parts = append(parts, "filter "+settings.Filter)
	}
	return strings.Join(parts, " and ")
}

// withFilter adds the reason "filtered" if the group has a filter. Which messages it skipped is not recorded, so the
// reason comes last.
func (f *deliveryFacts) withFilter(reasons []Reason) []Reason {
	d := f.delivery
	if !d.Settings.Filters() {
		return reasons
	}

	removal := "`" + f.groupCommand("configure", "--topics '' --filter ''") + "` removes the filter. "
	if f.isDestination() {
		removal = "To remove the filter, delete the destination's topics and filter from the connectors file, " +
			"and reload it. "
	}

	return append(reasons, Reason{
		Name: "filtered",
		Text: whose(d.Group) + " receives only messages that match " + describeFilter(d.Settings) +
			". Other messages count as pending until a pop skips them, and then as consumed.",
		Remedy: removal + "Only a seek delivers messages that were skipped.",
	})
}
