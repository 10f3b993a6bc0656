package audittrail

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"waggle/client"
	"waggle/internal/domain/audit"
)

// Describe summarizes an entry's outcome, settings and details for `waggle audit` and the dashboard. The caller
// escapes the text.
func Describe(entry client.AuditEntry) string {
	var parts []string
	if entry.Outcome != outcomeDone {
		parts = append(parts, "outcome "+entry.Outcome)
	}

	before, after := valuesOf(entry.Old), valuesOf(entry.New)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if value, remains := after[name]; remains {
			parts = append(parts, name+": "+jsonText(before[name])+" -> "+jsonText(value))
			delete(after, name)
		} else {
			parts = append(parts, name+": was "+jsonText(before[name]))
		}
	}

	for _, values := range []audit.Values{after, valuesOf(entry.Details)} {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			parts = append(parts, name+": "+jsonText(values[name]))
		}
	}
	return strings.Join(parts, ", ")
}

// Origin returns an entry's address, with the client that a proxy has named.
func Origin(entry client.AuditEntry) string {
	if entry.ForwardedFor == "" {
		return entry.Address
	}
	return entry.Address + " (for " + entry.ForwardedFor + ")"
}

func jsonText(value any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // it was decoded from JSON
	return strings.TrimSpace(text.String())
}
