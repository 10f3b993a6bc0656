package declared

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"waggle/cli/internal/show"
	"waggle/cli/internal/value"
	"waggle/client"
)

// Export returns the file for the queues that match a pattern, with their groups, schedules and paused tasks. A
// pattern is a name, or a prefix followed by *. Without patterns, all queues match.
func Export(ctx context.Context, cl *client.Client, patterns []string) (string, error) {
	var all []client.Declaration
	for _, kind := range []string{client.DeclaredQueue, client.DeclaredGroup, client.DeclaredSchedule} {
		listed, err := cl.Admin().Declarations(ctx, kind)
		if err != nil {
			return "", fmt.Errorf("list %ss: %w", kind, err)
		}
		all = append(all, listed...)
	}

	for _, pattern := range patterns {
		if !slices.ContainsFunc(all, func(d client.Declaration) bool { return matches(d, pattern) }) {
			return "", fmt.Errorf("no queue matches %q; see `waggle queue list`", pattern)
		}
	}
	if len(patterns) > 0 {
		all = slices.DeleteFunc(all, func(d client.Declaration) bool { return !matches(d, patterns...) })
	}

	tasks, err := exportPauses(ctx, cl, all)
	if err != nil {
		return "", err
	}
	return format(all, tasks...)
}

func matches(d client.Declaration, patterns ...string) bool {
	queue := cmp.Or(d.Queue, settings(d.Settings).text("queue"))
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		prefix, isPrefix := strings.CutSuffix(pattern, "*")
		return queue == pattern || isPrefix && strings.HasPrefix(queue, prefix)
	})
}

// format leaves out a group whose queue was created after the queues were listed.
func format(all []client.Declaration, tasks ...*yaml.Node) (string, error) {
	var out strings.Builder
	groups := map[string][]*yaml.Node{}
	for _, d := range all {
		switch {
		case d.Omitted:
			fmt.Fprintf(&out, "# Left out: %s: %s.\n", subject(d), d.Note)
		case d.Kind == client.DeclaredGroup:
			groups[d.Queue] = append(groups[d.Queue], textNode(d.Name), mapping(settingNodes(d.Settings)))
		case d.Note != "":
			fmt.Fprintf(&out, "# In %s, %s.\n", subject(d), d.Note)
		}
	}

	var queues, schedules []*yaml.Node
	for _, d := range all {
		switch d.Kind {
		case client.DeclaredQueue:
			parts := slices.Concat(section("options", settingNodes(d.Settings)), section("groups", groups[d.Queue]))
			queues = append(queues, textNode(d.Queue), mapping(parts))
		case client.DeclaredSchedule:
			schedules = append(schedules, textNode(d.Name), mapping(settingNodes(d.Settings)))
		}
	}

	root := append([]*yaml.Node{textNode("queues"), mapping(queues)}, section("schedules", schedules)...)
	root = append(root, section("tasks", tasks)...)
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(mapping(root)), encoder.Close()); err != nil {
		return "", fmt.Errorf("encode YAML: %w", err)
	}

	// Control characters occur only between double quotes, where YAML reads these escapes.
	return show.EscapeControls(out.String()), nil
}

func mapping(content []*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Content: content}
}

// section returns a key with its mapping, or nothing if that is empty.
func section(name string, content []*yaml.Node) []*yaml.Node {
	if len(content) == 0 {
		return nil
	}
	return []*yaml.Node{textNode(name), mapping(content)}
}

func settingNodes(all settings) (content []*yaml.Node) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		node := settingNode(name, all[name])
		if name == "payloadJSON" {
			name, node = payloadNode(node.Value)
		}
		content = append(content, textNode(name), node)
	}
	return content
}

// settingNode writes durations and sizes with a unit.
func settingNode(name string, raw json.RawMessage) *yaml.Node {
	if number, err := strconv.ParseInt(string(raw), 10, 64); err == nil {
		return &yaml.Node{Kind: yaml.ScalarNode, Value: value.FormatOption(name, number)}
	}
	return nodeOf(raw)
}

// payloadNode writes a payload as YAML if reading that gives the same bytes, and otherwise as text.
func payloadNode(payload string) (key string, _ *yaml.Node) {
	const depthInFile = 3
	node := nodeOf([]byte(payload))
	trial := &File{}
	if trial.fits(node, depthInFile, new(maxExpandedBytes)) {
		read := trial.appendJSON(nil, entry{value: node}, typedScalar)
		if string(read) == payload {
			return "payload", node
		}
	}

	text := textNode(payload)
	if !strings.ContainsFunc(payload, func(r rune) bool { return !strconv.IsPrint(r) }) {
		text.Style = yaml.SingleQuotedStyle
	}
	return "payloadJSON", text
}
