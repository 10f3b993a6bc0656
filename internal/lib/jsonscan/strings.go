package jsonscan

import (
	"bytes"
	"encoding/json"
)

// StringsContain searches the strings of a JSON document that have escapes, because many encoders write "é" as
// "\u00e9" and "<" as "\u003c".
func StringsContain(document, sought []byte) bool {
	if bytes.IndexByte(document, '\\') < 0 {
		return false
	}

	start, escaped := -1, false
	for i := 0; i < len(document); i++ {
		switch {
		case document[i] == '\\':
			escaped = true
			i++
		case document[i] == '"' && start < 0:
			start, escaped = i, false
		case document[i] == '"':
			if escaped && literalContains(document[start:i+1], sought) {
				return true
			}
			start = -1
		}
	}
	return false
}

func literalContains(literal, sought []byte) bool {
	var decoded string
	if err := json.Unmarshal(literal, &decoded); err != nil {
		return false
	}
	return bytes.Contains([]byte(decoded), sought)
}
