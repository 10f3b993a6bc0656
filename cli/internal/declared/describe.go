package declared

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"waggle/client"
	"waggle/internal/lib/spelling"
)

// maxShownRunes is where the description of a change cuts a value.
const maxShownRunes = 200

// Title returns a text such as "create queue emails".
func (c *Change) Title() string { return c.Action + " " + subject(c.Declaration) }

// Details returns a line for each setting that changes, and for each removal.
func (c *Change) Details() (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(c.Settings)) {
		shown := shownValue(name, c.Settings[name])
		if c.Previous != nil {
			shown = shownValue(name, c.Previous[name]) + " -> " + shown
		}
		lines = append(lines, strings.TrimSuffix(name, "JSON")+": "+shown)
	}

	for _, removed := range c.Removes {
		lines = append(lines, "! can remove "+removed)
	}
	return lines
}

func shownValue(name string, raw json.RawMessage) string {
	node := settingNode(name, raw)
	if name == "payloadJSON" {
		return spelling.Clip(node.Value, maxShownRunes)
	}

	text, _ := yaml.Marshal(node) // nodes that come from JSON always encode
	return spelling.Clip(strings.TrimSpace(string(text)), maxShownRunes)
}

func subject(d client.Declaration) string {
	if d.Kind == client.DeclaredGroup {
		return "group " + shownName(d.Name) + " of " + shownName(d.Queue)
	}
	return d.Kind + " " + shownName(cmp.Or(d.Queue, d.Name))
}

func shownName(name string) string {
	if plainText.MatchString(name) {
		return name
	}
	return strconv.Quote(name)
}
