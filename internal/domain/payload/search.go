package payload

import "waggle/internal/lib/textsearch"

// Contains reports whether a payload of this encoding has the pattern. Only binary data must have its exact bytes.
func (e Encoding) Contains(payload []byte, pattern *textsearch.Pattern) bool {
	switch e {
	case Plain:
		return pattern.InJSON(payload)
	case Text:
		return pattern.InText(payload)
	default:
		return pattern.InBytes(payload)
	}
}
